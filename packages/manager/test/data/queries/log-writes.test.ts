import type { Done } from '@cluster/core';
import { encode, ManualClock } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import type { Committed } from '../../../src/replication/ports.ts';
import { LogWrites, type LogWritesOptions } from '../../../src/data/queries/writes/log-writes.ts';
import { InFlightCalls } from '../../../src/network/messaging/in-flight-calls.ts';
import { OwnWritesByGroup } from '../../../src/data/queries/own-writes.ts';
import { FakeLog } from '../../fakes.ts';

it.each([
  ['does not ask its leader if it applies the command right after the result', 7, 0],
  ['asks its leader if it is behind', 6, 1],
])('a follower that proposes %s', async (_, appliedIndex, barriers) => {
  const log = new FakeLog();
  const committed = { index: 7, term: 1, result: encode('done') };
  const proposeNow = (...[, , , done]: [Uint8Array, number, number, Done<Committed>]): boolean => {
    done({ ok: true, value: committed });
    log.state = { ...log.state, appliedIndex };
    return true;
  };
  const node = {
    context: {
      clock: new ManualClock(),
      config: { queryTimeoutMs: 900, attemptTimeoutMs: 90 },
    },
    bootstrap: { isDecided: true },
    inFlight: new InFlightCalls(),
    own: new OwnWritesByGroup(),
    replicas: {
      serving: () => ({ log, proposer: { proposeNow } }),
      logOf: () => log,
      databaseOf: () => null,
    },
  };
  expect(await new LogWrites(node as unknown as LogWritesOptions).propose(encode('a'), {})).toEqual(
    committed,
  );
  expect(log.barriers).toBe(barriers);
});
