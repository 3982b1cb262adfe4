/** The requests of Hrana in its JSON encoding. Unknown fields are ignored, as the protocol requires. */
import * as z from 'zod';
import { list } from './json-input.ts';

/** With or without padding and line breaks, in either alphabet. Node's decoder would skip any other character. */
function isBase64(text: string): boolean {
  const plain = /[\r\n]/.test(text) ? text.replaceAll(/[\r\n]/g, '') : text;
  const padding = plain.endsWith('==') ? 2 : Number(plain.endsWith('='));
  const digits = plain.slice(0, plain.length - padding);
  return !/[^\w+/-]/.test(digits) && digits.length % 4 !== 1 && (padding === 0 || plain.length % 4 === 0);
}

const value = z.discriminatedUnion('type', [
  z.object({ type: z.literal('null') }),
  z.object({ type: z.literal('integer'), value: z.string().regex(/^-?\d{1,19}$/) }),
  z.object({ type: z.literal('float'), value: z.number() }),
  z.object({ type: z.literal('text'), value: z.string() }),
  z.object({ type: z.literal('blob'), base64: z.string().refine(isBase64, 'is not valid base64') }),
]);
/** Some clients send null for what they leave out. */
const optional = <T extends z.ZodType>(schema: T) =>
  schema.nullish().transform((given) => given ?? undefined);
const text = { sql: optional(z.string()), sql_id: optional(z.int()) };
const statement = z.object({
  ...text,
  args: optional(list(value)),
  named_args: optional(list(z.object({ name: z.string(), value }))),
  want_rows: optional(z.boolean()),
});

export type Condition =
  | { readonly type: 'ok' | 'error'; readonly step: number }
  | { readonly type: 'not'; readonly cond: Condition }
  | { readonly type: 'and' | 'or'; readonly conds: readonly Condition[] }
  | { readonly type: 'is_autocommit' };
const condition: z.ZodType<Condition> = z.lazy(() =>
  z.discriminatedUnion('type', [
    z.object({ type: z.enum(['ok', 'error']), step: z.int().nonnegative() }),
    z.object({ type: z.literal('not'), cond: condition }),
    z.object({ type: z.enum(['and', 'or']), conds: list(condition) }),
    z.object({ type: z.literal('is_autocommit') }),
  ]),
);
const batch = z.object({ steps: list(z.object({ condition: optional(condition), stmt: statement })) });
export const executeRequest = z.object({ stmt: statement });
export const batchRequest = z.object({ batch });
/** The requests that all transports have. */
export const streamRequest = z.discriminatedUnion('type', [
  executeRequest.extend({ type: z.literal('execute') }),
  batchRequest.extend({ type: z.literal('batch') }),
  z.object({ type: z.literal('sequence'), ...text }),
  z.object({ type: z.literal('describe'), ...text }),
  z.object({ type: z.literal('get_autocommit') }),
]);
export const storeRequest = z.discriminatedUnion('type', [
  z.object({ type: z.literal('store_sql'), sql_id: z.int(), sql: z.string() }),
  z.object({ type: z.literal('close_sql'), sql_id: z.int() }),
]);
const request = z.discriminatedUnion('type', [
  ...streamRequest.options,
  ...storeRequest.options,
  z.object({ type: z.literal('close') }),
]);
const baton = optional(z.string());

export const pipelineRequest = z.object({ baton, requests: list(request) });
export const cursorRequest = z.object({ baton, batch });

export type Text = { readonly [Key in keyof typeof text]: z.output<(typeof text)[Key]> };
export type Batch = z.output<typeof batch>;
export type HranaRequest = z.output<typeof request>;
export type HranaValue = z.output<typeof value>;
export type HranaStatement = z.output<typeof statement>;
export type StreamRequest = z.output<typeof streamRequest>;
