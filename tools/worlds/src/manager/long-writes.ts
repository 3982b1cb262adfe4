/**
 * Whole nodes that apply long writes at different speeds, under crashes, pauses, partitions and membership changes. Linearizable
 * reads may overtake a write that no replica has finished, and must never miss one that was acknowledged or read.
 */
import type { ClusterError } from '@cluster/core';
import { simulatedManager } from '@cluster/manager/simulated';
import { nemesis, type NodePorts, type OwnWorld } from '@cluster/sim';
import { SlowCounter } from './slow-counter.ts';

export const readInvariant = 'a linearizable read sees every write that was acknowledged or read before it';

const startMs = 2000;
const endMs = 14_000;
const raft = { heartbeatMs: 200, electionTimeoutMinMs: 600, electionTimeoutMaxMs: 1000 };

export const longWrites = {
  name: 'manager-long-writes',
  mustHappen: ['longWrites', 'readsDuringLongWrites'],
  run: async (world) => {
    const { prng } = world;
    const names = ['n1', 'n2', 'n3', ...(prng.chance(0.3) ? ['n4'] : [])];
    const nodes = new Map<string, { manager: ReturnType<typeof simulatedManager>; database: SlowCounter }>();
    let longWrite = 0;
    const boot = (ports: NodePorts): object => {
      const database = new SlowCounter({
        clock: ports.clock,
        // After a restart, only the latest long write is slow again.
        durationMs: (command) => (command === `long ${longWrite}` ? (prng.pick([800, 4000, 5000]) ?? 0) : 0),
        checkpointMs: () => (prng.chance(0.1) ? prng.below(500) : 0),
      });
      const join = names.filter((name) => name !== ports.name).map((name) => `${world.addressOf(name)}:7946`);
      const manager = simulatedManager(ports, { database, config: { voters: names, join, raft } });
      nodes.set(ports.name, { manager, database });
      manager.start().catch((error: ClusterError) => world.fail('a node starts', error.line));
      return {};
    };
    for (const name of names) world.spawn(name, boot, { down: true });
    for (const name of names) world.restart(name);

    /** The highest count that a write has been acknowledged with, or that a read has returned. */
    let exposed = 0;
    const repeat = (meanMs: number, act: (name: string) => Promise<unknown> | undefined): void => {
      const once = (): void => {
        const name = prng.pick(names) ?? '';
        // Calls may fail under faults.
        if (world.isUp(name) && !world.isPaused(name)) act(name)?.catch(() => undefined);
        if (world.nowMs < endMs) world.after(prng.exponential(meanMs), once);
      };
      world.after(startMs + prng.exponential(meanMs), once);
    };
    const write = async (name: string, sql: string): Promise<void> => {
      const result = await nodes.get(name)?.manager.query(sql);
      exposed = Math.max(exposed, result?.rowsAffected ?? 0);
    };
    const isApplying = (name: string): boolean =>
      (nodes.get(name)?.database.load().applying?.elapsedMs ?? 0) > 500;
    repeat(300, (name) => write(name, 'short'));
    repeat(700, (name) => {
      if (names.some((one) => world.isUp(one) && isApplying(one))) return undefined;
      world.counters.add('longWrites');
      return write(name, `long ${++longWrite}`);
    });
    repeat(60, async (name) => {
      const { manager } = nodes.get(name) ?? {};
      const [before, options] = [exposed, { timeoutMs: 3000 }];
      const result = await (prng.chance(0.5)
        ? manager?.read('read', options)
        : manager?.query('read', options));
      const count = Number(result?.rows[0]?.[0]);
      if (count < before)
        world.after(0, () => world.fail(readInvariant, `${name} read ${count} after ${before}`));
      exposed = Math.max(exposed, count);
      if (names.every(isApplying)) world.counters.add('readsDuringLongWrites');
    });
    if (names.length === 4) repeat(5000, (name) => nodes.get(name)?.manager.removeNode('n4'));

    // The worst moment for a fault: one replica has finished a write that the others still apply.
    repeat(400, async (name) => {
      if (isApplying(name) || !names.every((one) => one === name || isApplying(one)) || prng.chance(0.5))
        return;
      if (prng.chance(0.5)) {
        world.crash(name);
        world.after(100, () => world.isUp(name) || world.restart(name));
      } else {
        world.partition([[name], names.filter((one) => one !== name)]);
        world.after(3000, () => world.heal());
      }
    });
    const script = nemesis(prng, {
      nodes: names,
      durationMs: endMs - startMs,
      everyMs: 6000,
      lastsMaxMs: 2000,
      downMax: 1,
      weights: { blackout: 0, crashAtDisk: 0, crashTwice: 0 },
    });
    world.schedule(script.map((fault) => ({ ...fault, atMs: fault.atMs + startMs })));
    await world.pass(endMs + 3000);
  },
} satisfies OwnWorld;
