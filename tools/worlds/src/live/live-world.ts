/**
 * Continues from the checkpoints of live nodes. Their membership and their Raft logs run with the same code, settings and state.
 * What the nodes do not expose does not run: databases, and the leases, sessions and transactions in the logs.
 */
import type { CoreState } from '@cluster/core/internal';
import { parsePlain } from '@cluster/core/support';
import { World } from '@cluster/sim';
import { passForever, type Scenario } from '../scenario.ts';
import type { SeedOptions } from '../world-kind.ts';
import { LiveLog } from './live-log.ts';
import { LivePool } from './live-pool.ts';

/** Where a fork of live nodes begins, and what happens to them from outside. Times count from the checkpoints. */
export interface LiveStart {
  readonly nodes: readonly { readonly node: string; readonly cores: readonly CoreState[] }[];
  /** How long a message takes. */
  readonly delayMs: number;
  readonly crashes: readonly { readonly node: string; readonly atMs: number }[];
  readonly writes: readonly {
    readonly node: string;
    readonly core: string;
    readonly atMs: number;
    readonly count: number;
  }[];
}

/** @param from a {@link LiveStart}, as `stringifyPlain` writes it. */
export function liveScenario(from: string, seed: number, { trace, started }: SeedOptions): Scenario<never> {
  const { nodes, delayMs, crashes, writes } = parsePlain(from) as LiveStart;
  const world = new World({ seed, trace, network: { delayMinMs: delayMs / 2, delayMeanMs: delayMs } });
  started(world);
  const statesOf = (name: string): ReadonlyMap<string, CoreState> =>
    new Map(
      nodes.flatMap(({ node, cores }) => cores.filter(({ core }) => core === name).map((one) => [node, one])),
    );
  const names = new Set(nodes.flatMap(({ cores }) => cores.map(({ core }) => core)));
  const groups = [...names].filter((name) => name.startsWith('raft:'));
  const logs = new Map(groups.map((name) => [name, new LiveLog(world, statesOf(name))]));
  const parts = [new LivePool(statesOf('swim')), ...logs.values()];
  for (const { node } of nodes)
    world.spawn(node, (ports) => {
      for (const part of parts) part.boot(ports);
      return {};
    });
  for (const log of logs.values()) log.align();

  // The transport of a live node reports a broken connection immediately.
  const up = new Set(world.nodes);
  world.onStep(() => {
    for (const node of world.nodes) {
      if (world.isUp(node)) up.add(node);
      else if (up.delete(node))
        for (const other of world.nodes.filter((one) => world.reaches(node, one)))
          for (const part of parts) part.lost(other, node, delayMs);
    }
  });
  const left = (atMs: number): number => Math.max(0, atMs - world.nowMs);
  world.schedule(crashes.map(({ node, atMs }) => ({ type: 'crash', node, atMs: left(atMs) })));
  for (const { node, core, atMs, count } of writes)
    world.after(left(atMs), () => logs.get(core)?.write(node, count));
  return passForever();
}
