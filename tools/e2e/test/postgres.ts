/** The settings of PostgreSQL in tests, and a TCP proxy that can delay or intercept its traffic. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { findPostgres, type Postgres, type PostgresOptions, urlOf } from '@cluster/programs/postgres';
import { onTestFinished } from 'vitest';

export const postgresBin = findPostgres();

/** A server that runs until the end of the test. */
export const forTest: PostgresOptions = {
  defer: onTestFinished,
  settings: ['fsync=off', 'max_prepared_transactions=100'],
};

export interface Proxy {
  readonly url: string;
  delayMs: number;
  /** Sees each chunk from the client. Returns false to drop it. */
  onRequest: (text: string) => boolean;
}

export async function proxyTo({ port }: Postgres): Promise<Proxy> {
  const server = createServer((client) => {
    const upstream = connect(port, '127.0.0.1');
    client.on('data', (bytes) => proxy.onRequest(bytes.toString('latin1')) && upstream.write(bytes));
    upstream.on('data', (bytes) => setTimeout(() => client.write(bytes), proxy.delayMs));
    client.on('error', () => undefined).on('close', () => upstream.end());
    upstream.on('error', () => undefined).on('close', () => client.destroy());
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  const proxy: Proxy = {
    url: urlOf((server.address() as AddressInfo).port),
    delayMs: 0,
    onRequest: () => true,
  };
  return proxy;
}
