/**
 * What the streams of a token in `sharedPragmas` have in common. To *set* a PRAGMA is to give it the value that is not the default.
 *
 * The latest value applies to all streams, except that one migration must not end another's setting. A stream that resets what it has set
 * speaks only for itself. A reset from any other stream may be meant for any of them.
 */
import * as z from 'zod';
import { defaultFlags } from '../pragmas.ts';
import type { SharedPragma } from './pragma-records.ts';

const settersMax = 32;
const rememberedMs = 24 * 3_600_000;

const stored = z.object({
  foreign_keys: z.boolean(),
  legacy_alter_table: z.boolean(),
  /** The PRAGMAs that no reset has matched, oldest first. Null: a reset may have been meant for it. Records of 0.8 lack the list. */
  setters: z
    .array(z.object({ name: z.string(), stream: z.string().nullable(), atMs: z.number() }))
    .default([]),
});
export type Register = z.infer<typeof stored>;

export interface SharedSetting {
  readonly isOn: boolean;
  /**
   * Why the default may not be what the client means:
   * - `overridden`: the stream has set the PRAGMA itself, and another has reset it.
   * - `overlapping`: the PRAGMA was set more often than reset, so another migration may still run.
   */
  readonly doubt: 'overridden' | 'overlapping' | null;
}

export const parseRegister = (value: string | undefined): Register =>
  stored.parse(value === undefined ? defaultFlags : JSON.parse(value));

/** @param stream null: it has not set the PRAGMA, or has reset it since. */
export function settingOf(
  register: Register,
  name: SharedPragma,
  stream: string | null,
  nowMs: number,
): SharedSetting {
  const isOn = register[name];
  const setters = register.setters.filter((one) => one.name === name);
  if (isOn !== defaultFlags[name]) return { isOn, doubt: null };
  if (stream === null)
    return { isOn, doubt: setters.some(({ atMs }) => nowMs - atMs < rememberedMs) ? 'overlapping' : null };
  return setters.some((one) => one.stream === stream)
    ? { isOn: !isOn, doubt: null }
    : { isOn, doubt: 'overridden' };
}

export function withPragma(
  register: Register,
  name: SharedPragma,
  isOn: boolean,
  stream: string,
  atMs: number,
): Register {
  const all = register.setters.filter((one) => one.name === name);
  let setters = all.filter((one) => one.stream !== stream);
  if (isOn !== defaultFlags[name]) setters = [...setters, { name, stream, atMs }].slice(-settersMax);
  else if (setters.length === all.length) setters = all.slice(0, -1).map((one) => ({ ...one, stream: null }));
  return {
    ...register,
    [name]: isOn,
    setters: [...register.setters.filter((one) => one.name !== name), ...setters],
  };
}
