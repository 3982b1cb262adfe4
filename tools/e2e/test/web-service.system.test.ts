/**
 * Runs the packed packages as a guest of a web service: under node:cluster, with OpenTelemetry preloaded, through a reload of every worker.
 */
import { cpSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { installPacked, packedRelease, packTimeoutMs, root } from './testing.ts';

interface Span {
  readonly nodeId: string;
  readonly name: string;
  readonly id: string;
  readonly parentId?: string;
  readonly order?: string;
  /** Of a server span: the calling node. */
  readonly peerId?: string;
}

interface Report {
  readonly responses: readonly { readonly order: number; readonly count?: number; readonly code?: string }[];
  readonly rows: readonly (readonly [order: number, fencingToken: number])[];
  readonly spans: readonly Span[];
}

const packages = readdirSync(join(root, 'packages'), { withFileTypes: true })
  .filter((entry) => entry.isDirectory())
  .map(({ name }) => name)
  .filter((name) => !['cli', 'lab', 'sim'].includes(name));
const ascending = (values: readonly number[]): number[] => [...new Set(values)].toSorted((a, b) => a - b);

beforeAll(async () => {
  await packedRelease();
}, packTimeoutMs);

it(
  'loses no write, shares no lock and misplaces no span while its workers are reloaded',
  { timeout: 300_000 },
  async () => {
    const project = await installPacked(packages, ['@opentelemetry/api', '@opentelemetry/sdk-trace-node']);
    onTestFinished(() => project.remove());
    cpSync(new URL('web-service', import.meta.url), project.directory, { recursive: true });
    const { responses, rows, spans } = JSON.parse(await project.run('primary.mjs')) as Report;

    // node:cluster may reset a connection that it hands to a closing worker. A second lock holder would fail with EEXIST.
    expect(responses.filter(({ code }) => code !== undefined && code !== 'ECONNRESET')).toEqual([]);
    const acknowledged = responses.filter(({ code }) => code === undefined);
    expect(acknowledged.length).toBeGreaterThan(60);
    expect(rows.map(([order]) => order).toSorted((a, b) => a - b)).toEqual(
      ascending(acknowledged.map(({ order }) => order)),
    );
    const fences = rows.map(([, fencingToken]) => fencingToken);
    expect(fences).toEqual(ascending(fences));
    for (const shelf of [0, 1, 2]) {
      const counts = acknowledged.filter(({ order }) => order % 3 === shelf).map(({ count = 0 }) => count);
      expect(ascending(counts)).toEqual(counts.map((_, at) => at + 1));
    }

    const byId = new Map(spans.map((span) => [span.id, span]));
    const parentOf = (span: Span): Span | undefined => byId.get(span.parentId ?? '');
    const orders = spans.filter(({ name }) => name === 'order');
    expect(orders).toHaveLength(acknowledged.length);
    for (const order of orders)
      expect(spans.filter((span) => parentOf(span) === order).map(({ name }) => name)).toEqual([
        'session',
        expect.stringMatching(/^INSERT/),
      ]);
    const served = spans.filter(({ peerId }) => peerId !== undefined);
    expect(served.length).toBeGreaterThan(0);
    for (const span of served)
      expect(parentOf(span)).toMatchObject({
        nodeId: span.peerId,
        ...(span.name === 'session' && { name: 'session' }),
      });
    // A handler runs outside the context of its callers.
    expect(new Set(spans.filter(({ name }) => name === 'count').map(({ parentId }) => parentId))).toEqual(
      new Set([undefined]),
    );

    // Once per worker, and not in our threads and child processes.
    expect(readFileSync(join(project.directory, 'preloads.txt'), 'utf8')).toMatch(/^(\d+ 0\n){6}$/);
  },
);
