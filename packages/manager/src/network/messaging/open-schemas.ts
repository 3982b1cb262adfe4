/** Lets a later release add values to a response. A request that changes state must not use this: it rejects what it does not understand. */
import { failureSchema } from '@cluster/core/support';
import * as z from 'zod';

/** An enum that reads any other string as `fallback`. Choose the value on which the reader acts most cautiously. */
export const openEnum = <const Value extends string>(
  values: readonly Value[],
  fallback: NoInfer<Value>,
): z.ZodType<Value> => z.union([z.enum(values), z.string().transform(() => fallback)]);

/** An error in a response. */
export const openFailureSchema = z.object({
  ...failureSchema.shape,
  fault: openEnum(failureSchema.shape.fault.options, 'peer'),
  retry: openEnum(failureSchema.shape.retry.options, 'unsafe'),
});
