import { setImmediate } from 'node:timers/promises';
import { ClusterError, type Clock } from '@cluster/core';
import { expect, it } from 'vitest';
import { ScriptSupport } from '../src/node/legacy/script-support.ts';
import type { LocalReplica } from '../src/node/transactions/local-replica.ts';

/** A node without a replica. @param codeFor the error of a probe; null: it succeeds. */
function probing(codeFor: (consistency: string) => string | null): ScriptSupport<string> {
  let nowMs = 0;
  const clock: Clock = {
    nowMs: () => nowMs,
    setTimer: (delayMs, fire) => {
      nowMs += delayMs;
      void setImmediate().then(fire);
      return { cancel: () => undefined };
    },
  };
  const query = async (_: string, { consistency }: { readonly consistency: string }): Promise<void> => {
    const code = codeFor(consistency);
    if (code !== null) throw new ClusterError({ code, fault: 'environment', message: code, advice: '' });
  };
  return new ScriptSupport({ query }, () => ({ supportsScripts: false }) as LocalReplica, clock);
}

it.each(['MANAGER_QUERY_TIMEOUT', 'MANAGER_NO_ENDPOINT', 'MANAGER_STOPPED'])(
  '%s fails the call, and is not remembered',
  async (code) => {
    let failure: string | null = code;
    const support = probing(() => failure);
    await expect(support.check('linearizable')).rejects.toMatchObject({ code });
    failure = null;
    expect(await support.check('linearizable')).toBe(true);
  },
);

it.each(['SQL_NODES_OUTDATED', 'SQL_NOT_ALLOWED'])('%s shows a cluster without scripts', async (code) => {
  expect(await probing(() => code).check('linearizable')).toBe(false);
});

it('a replica that lags does not decide for a write', async () => {
  const support = probing((consistency) => (consistency === 'stale' ? 'SQL_NODES_OUTDATED' : null));
  expect([await support.check('stale'), await support.check('linearizable')]).toEqual([false, true]);
});
