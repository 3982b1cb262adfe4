/** Sends mutations of valid requests to the SQL port, the admin port and the lab's port of a node. */
import type { Prng } from '@cluster/core';
import type { NodePorts } from './nodes.ts';
import { exchange, execute, frame, get, hello, post, request, upgrade } from './raw-client.ts';

const stmt = {
  sql: 'SELECT ?, ?, ?, :a',
  args: [
    { type: 'integer', value: '1' },
    { type: 'blob', base64: 'AQI' },
    { type: 'float', value: 0.5 },
  ],
  named_args: [{ name: 'a', value: { type: 'text', value: 'a' } }],
};
const condition = {
  type: 'and',
  conds: [
    { type: 'ok', step: 0 },
    { type: 'not', cond: { type: 'is_autocommit' } },
  ],
};
const batch = { steps: [{ stmt }, { condition, stmt: { sql_id: 1, want_rows: false } }] };
const shared = [
  { type: 'store_sql', sql_id: 1, sql: 'SELECT 1' },
  { type: 'execute', stmt },
  execute('BEGIN'),
  { type: 'batch', batch },
  { type: 'describe', sql: 'SELECT ?9' },
  { type: 'sequence', sql: 'SELECT 1; SELECT 2' },
  { type: 'get_autocommit' },
  { type: 'close_sql', sql_id: 1 },
];
const bodies: readonly (readonly [string, object])[] = [
  ['/v3/pipeline', { baton: null, requests: [...shared, { type: 'close' }] }],
  ['/v3/cursor', { baton: 'fresh', batch }],
  ['/v1/batch', { batch }],
];
const overSocket = [
  { type: 'open_stream' },
  ...shared,
  { type: 'open_cursor', cursor_id: 1, batch },
  { type: 'fetch_cursor', cursor_id: 1, max_count: 2 },
  { type: 'close_cursor', cursor_id: 1 },
  { type: 'close_stream' },
].map((one) => ({ ...one, stream_id: 1 }));
const oddValues: readonly unknown[] = [
  null,
  true,
  -1,
  0.5,
  2 ** 53,
  1e308,
  [],
  {},
  [[]],
  { type: 'close' },
  undefined,
  '',
  '\0',
  '\ud800',
  '__proto__',
  '9'.repeat(19),
  'node:n1:x',
  'node:nowhere:x',
  'state:1:1:111',
  'x'.repeat(70_000),
];

const pick = <T>(random: Prng, items: readonly T[]): T => items[random.below(items.length)] as T;

/** Replaces, repeats or nests one part of a value. */
function mutatedValue(random: Prng, value: unknown): unknown {
  const entries = typeof value === 'object' && value !== null ? Object.entries(value) : [];
  if (entries.length > 0 && random.chance(0.85)) {
    const [key, part] = pick(random, entries);
    return Object.assign(Array.isArray(value) ? [...(value as unknown[])] : { ...(value as object) }, {
      [key]: mutatedValue(random, part),
    });
  }
  if (Array.isArray(value) && random.chance(0.3))
    return Array.from({ length: 20 }, () => value as unknown[]).flat();
  if (random.chance(0.9)) return pick(random, oddValues);
  return Array.from({ length: random.below(2000) }).reduce((cond) => ({ type: 'not', cond }), value);
}

/** Truncates, overwrites or repeats some bytes. */
function mutatedBytes(random: Prng, valid: Buffer): Buffer {
  const at = random.below(valid.length);
  const kind = random.below(3);
  if (kind === 0) return valid.subarray(0, at);
  if (kind === 1)
    return Buffer.from(valid).fill(random.below(256), at, Math.min(valid.length, at + 1 + random.below(4)));
  const part = valid.subarray(at, at + 1 + random.below(100));
  return Buffer.concat([
    valid.subarray(0, at),
    Buffer.alloc(part.length * (1 + random.below(500)), part),
    valid.subarray(at),
  ]);
}

function inputOf(random: Prng, ports: NodePorts): readonly [port: number, bytes: Buffer] {
  const [path, body] = pick(random, bodies);
  const session = (requests: unknown): Buffer =>
    Buffer.concat([
      upgrade,
      hello('report'),
      ...[requests].flat().map((one, id) => request(id, one)),
      frame('end'),
    ]);
  return pick<() => readonly [number, Buffer]>(random, [
    () => [ports.sql, post('report', JSON.stringify(mutatedValue(random, body)) ?? '', path)],
    () => [ports.sql, mutatedBytes(random, post('report', JSON.stringify(body), path))],
    () => [ports.sql, session(mutatedValue(random, overSocket))],
    () => [ports.sql, mutatedBytes(random, session(overSocket))],
    () => [ports.admin, mutatedBytes(random, get(pick(random, ['/readyz', '/livez', '/metrics'])))],
    () => [ports.lab, mutatedBytes(random, get('/steps?token=wrong'))],
  ])();
}

/** @throws Error if the server has answered with an internal error. @returns the status line of its response, if there is one. */
export async function fuzzOnce(random: Prng, ports: NodePorts): Promise<string> {
  const [port, bytes] = inputOf(random, ports);
  const received = await exchange(port, bytes, 1000, /^HTTP\/1\.1 [2-5]/);
  if (received.startsWith('HTTP/1.1 500'))
    throw new Error(`${JSON.stringify(bytes.toString('latin1', 0, 2000))} has caused ${received}`);
  return received.slice(9, 12);
}
