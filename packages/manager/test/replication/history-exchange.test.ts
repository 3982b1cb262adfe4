// Histories that are too long for the message that 0.10 sends first.
import { expect, it } from 'vitest';
import { controlMessages } from '../../src/network/messaging/control-messages.ts';
import type { ReplicaHistory } from '../../src/network/messaging/lineage-schemas.ts';
import type { ByteResponder, PeerContext } from '../../src/network/messaging/ports.ts';
import { exchangeHistories, serveHistories } from '../../src/replication/lineage/history-exchange.ts';

const most = Number.MAX_SAFE_INTEGER;
const epochs = Array.from({ length: 900 }, (_, at) => {
  const index = most - 900 + at;
  return { index, term: index, id: index, commitIndex: index, wallMs: 2e12 };
});
const lineage = { epochs, isPruned: false, commitIndex: most, lastIndex: most };
const history: ReplicaHistory = { log: 'f'.repeat(13), term: most, lineage };

it('a request gets the whole history, and the first one of 0.10 a suffix that fits', async () => {
  const handlers = new Map<number, ByteResponder>();
  serveHistories({ handle: (id, _roles, handler) => void handlers.set(id, handler) }, () => history);
  const request = async (_to: string, id: number, bytes: Uint8Array): Promise<Uint8Array> =>
    (await handlers.get(id)?.(bytes, { from: 'n1' } as PeerContext)) as Uint8Array;
  const reply = await exchangeHistories({ request }, 'n2', { group: 3, history }, { timeoutMs: 1000 });
  expect(reply).toEqual({ type: 'response', value: history });

  const short = controlMessages.shortReplicaHistory;
  const bytes = await request('n2', short.id, short.request.encode({ group: 3, history: null }));
  expect(short.response.decode(bytes)?.lineage).toEqual({
    ...lineage,
    epochs: epochs.slice(-500),
    isPruned: true,
  });
});
