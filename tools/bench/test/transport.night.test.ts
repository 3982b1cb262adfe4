/** Real processes: checks that every contender does the work and the result has the right shape, never speed. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, afterEach, beforeEach, expect, it, vi } from 'vitest';
import { benchTransport, transportQuick } from '@cluster/bench';

const directory = mkdtempSync(join(tmpdir(), 'bench-test-'));
const peers = ['http2', 'grpc-js'];

// Anything left in this directory belongs to this test.
beforeEach(() => vi.stubEnv('TMPDIR', directory));
afterEach(() => void vi.unstubAllEnvs());
afterAll(() => rmSync(directory, { recursive: true, force: true }));

it('bench transport measures ours, the baseline and the peers in separate processes, and cleans up', async () => {
  const lines: string[] = [];
  const result = await benchTransport(
    {
      ...transportQuick,
      rounds: 1,
      compileMs: 60,
      warmMs: 10,
      runMs: 20,
      idleConnections: 5,
      // More than the windows of both sides hold together, and the sender's queue.
      stoppedReader: { trials: 1, offeredBytes: 64 * 1024 * 1024, stoppedMs: 200 },
      peers,
    },
    (line) => lines.push(line),
  );
  expect(Object.keys(result)).toEqual(['name', 'config', 'rows', 'expectations']);
  expect(result.expectations?.map(({ held }) => held)).toEqual([true, true]);
  expect(result.rows).toHaveLength(22);
  const stopped: boolean[] = [];
  for (const { case: name, ours, limit, ratioToLimit, peers: measured, spread } of result.rows) {
    // A few idle connections may fit into memory that the process has already, and need nothing for a moment.
    if (name.includes('idle connection')) continue;
    if (name.startsWith('a reader that stops')) {
      stopped.push(ours > 0 && limit === null);
      continue;
    }
    expect([name, ours > 0, Number(limit) > 0, Number(ratioToLimit) > 0]).toEqual([name, true, true, true]);
    expect(Object.keys(measured)).toEqual(peers);
    expect([name, Object.values(measured).every((value) => value > 0)]).toEqual([name, true]);
    expect(spread).toBe(0);
  }
  expect(stopped).toEqual([true, true, true]);
  // As `bench transport --json` prints it: serialization must lose nothing, such as a NaN figure.
  const printed = JSON.parse(JSON.stringify(result)) as typeof result;
  expect(printed).toEqual(result);
  const keys = [
    'case',
    'unit',
    'higherIsBetter',
    'ours',
    'limit',
    'peers',
    'peerRatios',
    'ratioToLimit',
    'spread',
  ];
  for (const row of printed.rows)
    expect(
      Object.keys(row)
        .filter((key) => key !== 'ratioInterval')
        .toSorted(),
    ).toEqual(keys.toSorted());
  expect(printed.config).toMatchObject({
    rounds: 1,
    ours: { compression: 'auto', messageBytesMax: 16_777_216 },
  });
  expect(lines).toContain('peer grpc-js');
  expect(readdirSync(directory).filter((name) => name.startsWith('cluster-bench-'))).toEqual([]);
}, 240_000);

it('bench transport compares with another checkout in pairs, instead of the baseline and the peers', async () => {
  const root = fileURLToPath(new URL('../../..', import.meta.url));
  const options = { ...transportQuick, rounds: 1, compileMs: 60, runMs: 20, idleConnections: 5, peers };
  const cases = ['in-flight-1', 'idle'];
  const { rows, limitName, notes } = await benchTransport({ ...options, cases, beside: root });
  expect(limitName).toBe('before');
  expect(rows.map((row) => row.case)).toEqual([
    '1 in flight, p50',
    'memory of an idle connection, server',
    'CPU of an idle connection, server',
    'CPU of an idle connection, both sides',
  ]);
  expect(Number(rows[0]?.limit)).toBeGreaterThan(0);
  expect(rows.map((row) => row.peers)).toEqual([{}, {}, {}, {}]);
  expect(notes?.join()).toMatch(/slower than before/i);
  await expect(benchTransport({ ...options, cases, beside: directory })).rejects.toThrow('is not a checkout');
}, 240_000);
