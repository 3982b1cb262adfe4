/** Clients that ask for too much. Each resolves when it has closed its connections. */
import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NodePorts } from './nodes.ts';
import { exchange, execute, frame, get, hello, open, post, request, upgrade } from './raw-client.ts';

const mebibyte = 1024 * 1024;
const holdMs = 8000;
const photo = execute('SELECT bytes FROM photos');
const pipeline = (token: string, ...requests: readonly object[]): Buffer =>
  post(token, JSON.stringify({ requests }));
const filled = (mebibytes: number, part: string): string => part.repeat((mebibytes * mebibyte) / part.length);

/** Opens connections that send these bytes, and read nothing. */
async function hold(port: number, count: number, bytes?: Buffer): Promise<void> {
  const sockets: Socket[] = [];
  for (let i = 0; i < count; i++) {
    sockets.push(open(port));
    if (bytes !== undefined) sockets.at(-1)?.write(bytes);
    if (i % 100 === 99) await sleep(50);
  }
  await sleep(holdMs);
  for (const socket of sockets) socket.destroy();
}

const ask = (port: number, bytes: Buffer): Promise<string> =>
  exchange(port, bytes, 30_000, /^HTTP\/1\.1 [2-5]/);

export const greedyClients: Readonly<Record<string, (ports: NodePorts) => Promise<unknown>>> = {
  'a large message before hello': ({ sql }) =>
    hold(sql, 4, Buffer.concat([upgrade, frame(`[${filled(60, '{},')}{}]`)])),
  'a WebSocket that stops reading': ({ sql }) => {
    const streams = Array.from({ length: 128 }, (_, id) => [
      request(2 * id, { type: 'open_stream', stream_id: id }),
      request(2 * id + 1, { ...photo, stream_id: id }),
    ]);
    return hold(sql, 1, Buffer.concat([upgrade, hello('report'), ...streams.flat()]));
  },
  'idle connections': ({ sql, admin, lab }) =>
    Promise.all([hold(sql, 1500), hold(admin, 200), hold(lab, 200)]),
  'malformed requests': async ({ sql }) => {
    await ask(sql, post('report', `{"requests":[${filled(30, '{},')}{}]}`));
    await ask(sql, post('report', `{"requests":[${filled(30, '{"type":"other"},')}{}]}`));
    await ask(sql, post('report', filled(30, '[')));
  },
  'HTTP clients that stop reading': ({ sql }) => hold(sql, 150, pipeline('report', photo)),
  'pipelined requests': ({ sql, admin }) =>
    Promise.all([
      hold(sql, 100, Buffer.alloc(200_000, get('/v3'))),
      hold(admin, 50, Buffer.alloc(200_000, get('/metrics'))),
    ]),
  'unfinished uploads': ({ sql }) => hold(sql, 40, post('report', filled(40, ' ')).subarray(0, -1)),
  'large statements': async ({ sql }) => {
    await ask(sql, pipeline('greedy', execute(`INSERT INTO filler VALUES ${filled(10, '(12345),')}(1)`)));
    await ask(sql, pipeline('report', execute(`SELECT 1 IN (${filled(10, '1,')}1)`)));
    await ask(sql, pipeline('report', execute(`SELECT 1 IN (${'1,'.repeat(499_000)}1)`)));
  },
};
