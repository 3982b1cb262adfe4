// Histories that are too long for the message of 0.9.
import { expect, it } from 'vitest';
import { controlMessages } from '../../src/network/messaging/control-messages.ts';
import type { ReplicaHistory } from '../../src/network/messaging/lineage-schemas.ts';
import { exchangeHistories } from '../../src/replication/lineage/history-exchange.ts';

const most = Number.MAX_SAFE_INTEGER;
const epochs = Array.from({ length: 900 }, (_, at) => {
  const index = most - 900 + at;
  return { index, term: index, id: index, commitIndex: index, wallMs: 2e12 };
});
const lineage = { epochs, isPruned: false, commitIndex: most, lastIndex: most };
const history: ReplicaHistory = { log: 'f'.repeat(13), term: most, lineage };
const of09 = { ...history, lineage: { ...lineage, epochs: epochs.slice(-64), isPruned: true } };

it('sends 0.9 a suffix that it accepts, and reads its response', async () => {
  const { id, request, response } = controlMessages.replicaHistory;
  const received: Uint8Array[] = [];
  const released = {
    request: async (_to: string, type: number, bytes: Uint8Array): Promise<Uint8Array> => {
      if (type !== id) throw Object.assign(new Error('unknown type'), { code: 'TRANSPORT_UNKNOWN_TYPE' });
      received.push(bytes);
      return response.encode(of09);
    },
  };
  const reply = await exchangeHistories(released, 'n2', { group: 3, history }, { timeoutMs: 1000 });
  expect(reply).toEqual({ type: 'response', value: of09 });
  expect(received[0]?.length).toBeLessThanOrEqual(64 * 1024);
  expect(received.map((bytes) => request.decode(bytes).history?.lineage)).toEqual([
    { ...lineage, epochs: epochs.slice(-500), isPruned: true },
  ]);
});
