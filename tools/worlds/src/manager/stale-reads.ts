/**
 * Whole nodes that serve stale reads while one of them is paused, and then partitioned with messages still in its sockets. The group is
 * idle at times, so that it quiesces.
 */
import type { ClusterError } from '@cluster/core';
import { simulatedManager } from '@cluster/manager/simulated';
import type { NodePorts, OwnWorld } from '@cluster/sim';
import { SlowCounter } from './slow-counter.ts';

export const staleInvariant = 'a stale read sees every write that was acknowledged maxStalenessMs before it';
export const servingInvariant = 'a replica that is in contact with its leader serves stale reads';

/** The lowest bound with which a group quiesces. */
const maxStalenessMs = 5000;
/** Message delays, and the time until a follower learns of a commit. */
const marginMs = 200;
const readEveryMs = 200;
const names = ['n1', 'n2', 'n3'];

export const staleReads = {
  name: 'manager-stale-reads',
  mustHappen: ['staleReadsServedInPartition', 'staleReadsRefused'],
  run: async (world) => {
    const { prng } = world;
    const nodes = new Map<string, ReturnType<typeof simulatedManager>>();
    const boot = (ports: NodePorts): object => {
      const database = new SlowCounter({ clock: ports.clock, durationMs: () => 0 });
      const join = names.filter((name) => name !== ports.name).map((name) => `${world.addressOf(name)}:7946`);
      const config = { voters: names, join, maxStalenessMs, raft: { quiesce: true }, trace: { steps: 0 } };
      const manager = simulatedManager(ports, { database, config });
      nodes.set(ports.name, manager);
      manager.start().catch((error: ClusterError) => world.fail('a node starts', error.line));
      return {};
    };
    for (const name of names) world.spawn(name, boot, { down: true });
    for (const name of names) world.restart(name);

    const acknowledged: { readonly count: number; readonly atMs: number }[] = [];
    const write = (name: string): void =>
      void nodes
        .get(name)
        ?.query('write')
        .then(
          ({ rowsAffected }) => acknowledged.push({ count: rowsAffected, atMs: world.nowMs }),
          // Calls may fail under faults.
          () => undefined,
        );
    const fail = (invariant: string, detail: string): void =>
      void world.after(0, () => world.fail(invariant, detail));
    /** Reads on every running node for this long. Only the isolated one may refuse. */
    const readFor = async (durationMs: number, isolated?: string): Promise<void> => {
      for (const endMs = world.nowMs + durationMs; world.nowMs < endMs; await world.pass(readEveryMs))
        for (const [name, manager] of nodes) {
          if (world.isPaused(name)) continue;
          const due = acknowledged.findLast(({ atMs }) => atMs < world.nowMs - maxStalenessMs - marginMs);
          const ageMs = Math.round(world.nowMs - (due?.atMs ?? 0));
          manager.read('read', { consistency: 'stale', timeoutMs: readEveryMs }).then(
            ({ rows }) => {
              if (Number(rows[0]?.[0]) < (due?.count ?? 0))
                fail(staleInvariant, `${name} lacks a write of ${ageMs} ms ago`);
              if (name === isolated) world.counters.add('staleReadsServedInPartition');
              return undefined;
            },
            (error: ClusterError) => {
              if (name === isolated) world.counters.add('staleReadsRefused');
              else fail(servingInvariant, `${name}: ${error.line}`);
            },
          );
        }
    };

    await world.pass(3000);
    // An idle group outlasts the bound.
    await readFor(maxStalenessMs + 1000);
    const leader = names.find((name) => nodes.get(name)?.leadership.isLeader) ?? 'n1';
    const victim = prng.chance(0.5) ? leader : (prng.pick(names.filter((name) => name !== leader)) ?? '');
    const others = names.filter((name) => name !== victim);
    if (prng.chance(0.5)) {
      write(leader);
      await world.pass(prng.below(200));
    }
    world.pause(victim);
    // What is sent now waits in the victim's sockets.
    write(others[0] ?? '');
    await world.pass(prng.below(100));
    world.partition([[victim], others]);
    write(others[1] ?? '');
    await readFor(prng.pick([400, 1000, 3000, 4500, 7000]) ?? 0, victim);
    world.resume(victim);
    await readFor(maxStalenessMs + 500, victim);
  },
} satisfies OwnWorld;
