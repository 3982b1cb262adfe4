/** How the uploader chooses among the remote replicas of a Raft group. */
import { RemoteHandlerError } from '@cluster/transport';
import { expect, it } from 'vitest';
import { controlMessages } from '../../../src/network/messaging/control-messages.ts';
import { LogSources, type LogSourcesOptions } from '../../../src/recovery/archive/log-sources.ts';

/** @param hosts the term that each has at the archived index, or the code of its error. */
async function surveyOf(hosts: Readonly<Record<string, number | string | null>>) {
  const request = async (to: string): Promise<Uint8Array> => {
    const termAfter = hosts[to] ?? null;
    if (typeof termAfter === 'string') throw new RemoteHandlerError(to, termAfter, 'No.');
    return controlMessages.archiveSurvey.response.encode([
      { log: 'log', index: 9, term: 2, holder: null, termAfter, locks: [] },
    ]);
  };
  const sources = new LogSources({
    context: { nodeId: 'n1', config: { attemptTimeoutMs: 100 } },
    messenger: { handle: () => undefined, isConnected: () => true, request },
    replicas: { ids: [3], serving: () => null, locate: () => ({ candidates: () => Object.keys(hosts) }) },
  } as unknown as LogSourcesOptions);
  const wanted = [{ group: 3, log: 'log', after: 5, term: 2 }];
  return (await sources.survey(wanted, null, new AbortController().signal)).get(3);
}

it('finds the replica that still has the archived index', async () => {
  expect(await surveyOf({ n2: null, n3: 'TRANSPORT_TIMEOUT', n4: 2 })).toMatchObject({
    source: 'n4',
    termAfter: 2,
  });
});

it('concludes that entries are lost only if every connected replica has responded', async () => {
  expect(await surveyOf({ n2: null, n3: null })).toMatchObject({ termAfter: null });
  expect(await surveyOf({ n2: 'TRANSPORT_TIMEOUT', n3: null })).toContain('n2 is unavailable');
});

it('names a host of 0.10, and uses an upgraded one if there is any', async () => {
  expect(await surveyOf({ n2: 'TRANSPORT_UNKNOWN_TYPE' })).toBe(
    'n2 must be upgraded: its release has no continuous backup',
  );
  expect(await surveyOf({ n2: 'TRANSPORT_UNKNOWN_TYPE', n3: 2 })).toMatchObject({ source: 'n3' });
});
