/** What the application does in one round. Every name that it can choose is new, and its own data stays the same size. */
import type { OpenSession } from '@cluster/manager';
import { libsqlClient } from '@cluster/sql';
import type { Manager } from '../cluster/node-process.ts';
import type { ClientApi } from '../cluster/workloads/operation.ts';

export const shard = { group: 3, name: 'stock' };

const bytes = Uint8Array.of(1);
/** The name is in the statement, so that statement caches get new keys too. */
const write = (name: string): string => `REPLACE INTO last VALUES (1, '${name}')`;
const read = (name: string): string => `SELECT count(*) FROM last WHERE name = '${name}'`;

export const openSession: OpenSession = () => ({
  handle: async (request, call) => (call.emit(request), request),
  save: () => bytes,
});

export async function createTables({ transactions }: Manager): Promise<void> {
  const create = 'CREATE TABLE IF NOT EXISTS last (id INTEGER PRIMARY KEY, name TEXT)';
  for (const participant of ['main', shard.name])
    await transactions.run((transaction) => transaction.query(create, { participant }));
}

async function first(values: AsyncIterable<unknown>): Promise<void> {
  const iterator = values[Symbol.asyncIterator]();
  await iterator.next();
  await iterator.return?.();
}

/** It abandons its sessions, as a process that crashes does. */
export async function useAsClient(api: ClientApi, name: string): Promise<void> {
  const { index } = await api.query(write(name), { idempotencyKey: name });
  await api.query(write(name), { session: { clientId: await api.openSession(), sequence: 1 } });
  await api.query(read(name), { key: name, sessionId: name, consistency: 'stale' });
  await api.query(read(name));
  await api.query(`SELECT * FROM "${name}"`, { consistency: 'read-your-writes' }).catch(() => undefined);
  await first(api.rows(read(name)));
  await first(api.logEntries({ fromIndex: index ?? 0 }));
  await api.sessions.call(name, bytes);
  await first(api.sessions.listen(name, { after: 0 }));
  await api.sessions.call(`${name}-ended`, bytes);
  await api.sessions.end(`${name}-ended`);
}

export async function useAsNode(manager: Manager, name: string): Promise<void> {
  const { locks, metadata, transactions } = manager;
  await useAsClient(manager, name);
  await transactions.run(async (transaction) => {
    for (const participant of ['main', shard.name]) await transaction.query(write(name), { participant });
  });
  const interactive = await libsqlClient(manager).transaction('write');
  await interactive.execute(write(name));
  await interactive.commit();
  await (await locks.acquire(name)).release();
  await first(locks.watch(name));
  await locks.once(name, name, () => undefined);
  const campaign = new AbortController();
  await locks.singleton(name, () => campaign.abort(), { signal: campaign.signal });
  await manager.forClient(name, () => manager.query(write(name)));
  metadata.set(name, name);
  metadata.delete(name);
  await manager.status();
}
