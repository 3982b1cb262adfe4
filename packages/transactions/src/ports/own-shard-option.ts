/**
 * Before 0.8, calls ignored the options `shardKey` and `shard`, so a program may pass its own. A cluster without shards still ignores them.
 * In any other, they select a shard or are refused.
 */
import type { CallOptions, ClusterError } from '@cluster/core';
import { argumentError, closestName, type ValueRule } from '@cluster/core/support';
import { selectsDatabase, shardKeyRule } from './shard-selector.ts';

/**
 * Whether the cluster has no shards, so that this option is ignored. Warns once if so.
 * @returns a promise while the catalogue is not known. It rejects if the cluster does not confirm one in time.
 */
export type IgnoresShardOption = (option: string, call?: CallOptions) => boolean | Promise<boolean>;

/** By manager or client. */
export const shardOptionChecks: WeakMap<object, IgnoresShardOption> = new WeakMap();

/** As `shardKeyRule`, for a call that checks similar names itself, with `shardOptionIn`. */
export const ownShardOptionRule: ValueRule = { ...shardKeyRule, ignoresSimilar: () => true };

/** Comparing names takes microseconds, and every query has to do it. */
const similarNames = new Map<string, boolean>();
const similarNamesMax = 1024;

function isSimilar(name: string): boolean {
  let result = similarNames.get(name);
  if (result === undefined) {
    result = closestName(name, ['shardKey']) !== undefined;
    if (similarNames.size < similarNamesMax) similarNames.set(name, result);
  }
  return result;
}

/** `shardKey`, or a similar name in options that select no database; null if there is neither. */
export function shardOptionIn(options: object): string | null {
  if ('shardKey' in options) return 'shardKey';
  for (const name in options) if (isSimilar(name)) return selectsDatabase(options) ? null : name;
  return null;
}

/** The error for a similar name in a cluster with shards. */
export const misspelledShardKey = (call: string, option: string, code: string): ClusterError =>
  argumentError(code, `${call}(options) has an unknown ${JSON.stringify(option)}; did you mean "shardKey"?`);
