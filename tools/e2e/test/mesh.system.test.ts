/** Runs `docs/examples/mesh.ts` as three tiers of two processes each, and restarts every process under load. */
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { bundleForProject, Remote, Supervisor } from '@cluster/programs';
import { build } from 'esbuild';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { installPacked, packedRelease, packTimeoutMs, root } from './testing.ts';

interface Report {
  readonly failures: readonly string[];
  readonly orders: number;
  /** The IDs of the acknowledged jobs. */
  readonly jobs: readonly number[];
  /** What each stream has delivered, over all its resumptions. */
  readonly feeds: readonly (readonly number[])[];
}

/** Each tier calls the next. */
const tiers = ['client', 'web', 'orders', 'stock'];
const servers = tiers.slice(1);
const nodesOf = (tier = ''): readonly string[] => (tier === 'client' ? [tier] : [`${tier}-1`, `${tier}-2`]);
const callersOf = (tier: string): readonly string[] => nodesOf(tiers[tiers.indexOf(tier) - 1]);
const patiently = { timeout: 60_000, interval: 100 };

beforeAll(async () => {
  await packedRelease();
}, packTimeoutMs);

it('a rolling restart of three tiers fails no request, and loses no job', { timeout: 300_000 }, async () => {
  const project = await installPacked(['balancer', 'core', 'swim', 'transport']);
  const { directory } = project;
  const supervisor = Supervisor.isolated(directory);
  onTestFinished(() => supervisor.killAll().then(() => project.remove()));
  await build({ entryPoints: [join(root, 'docs/examples/mesh.ts')], outdir: directory });
  await bundleForProject(directory);
  cpSync(new URL('mesh-node.mjs', import.meta.url), join(directory, 'mesh-node.mjs'));

  const nodes = new Map<string, Remote>();
  const node = (nodeId: string): Remote => nodes.get(nodeId) as Remote;
  const start = (nodeId: string, tier: string, seeds: readonly string[]): Promise<string> => {
    const config = { nodeId, tier, upstream: tiers[tiers.indexOf(tier) + 1], seeds };
    nodes.set(nodeId, new Remote(supervisor.startNode(nodeId, ['mesh-node.mjs'], { config })));
    return node(nodeId).call('seed');
  };
  const ask = (nodeId: string, method: string) => expect.poll(() => node(nodeId).call(method), patiently);
  const isInService = (nodeId: string, tier: string): Promise<void> =>
    ask(nodeId, 'callers').toEqual(expect.arrayContaining([...callersOf(tier)]));
  const feedsAdvance = async (): Promise<void> => {
    const before = await node('client').call<number[]>('feedLengths');
    await ask('client', 'feedLengths').toSatisfy((now: number[]) =>
      now.every((n, at) => n > (before[at] ?? 0) + 1),
    );
  };

  const seeds = [await start('client', 'client', [])];
  await Promise.all(servers.flatMap((tier) => nodesOf(tier).map((nodeId) => start(nodeId, tier, seeds))));
  for (const tier of servers)
    for (const caller of callersOf(tier)) await ask(caller, 'endpoints').toHaveLength(2);
  await node('client').call('start');
  for (const tier of servers) for (const nodeId of nodesOf(tier)) await isInService(nodeId, tier);

  for (const tier of servers)
    for (const nodeId of nodesOf(tier)) {
      await feedsAdvance();
      const { child } = node(nodeId);
      await child.stop('SIGTERM');
      expect(await child.exited).toContain('exited with code 0');
      await start(nodeId, tier, seeds);
      await isInService(nodeId, tier);
    }
  await feedsAdvance();

  const { failures, orders, jobs, feeds } = await node('client').call<Report>('finish');
  const linesOf = (file: string): string[] => readFileSync(join(directory, file), 'utf8').trim().split('\n');
  // From the front, so that each tier drains into the next.
  for (const tier of servers) await Promise.all(nodesOf(tier).map((nodeId) => node(nodeId).kill('SIGTERM')));
  const done = linesOf('jobs.txt').map(Number);
  expect({ failures, lost: jobs.filter((id) => !done.includes(id)) }).toEqual({ failures: [], lost: [] });
  expect(done).toHaveLength(jobs.length);
  expect(Math.min(orders, jobs.length)).toBeGreaterThan(0);
  for (const feed of feeds) expect(feed).toEqual([...feed.keys()]);
  expect(new Set(linesOf('drained-streams.txt'))).toEqual(new Set(servers));
});
