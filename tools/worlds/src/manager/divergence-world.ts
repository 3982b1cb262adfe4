/**
 * Simulates `manager.divergence` on two to seven replicas. The database is a model: each replica applies the blocks of one Raft log at its
 * own pace, and keeps their checksums in memory. A diverged replica has a wrong checksum whenever the scan of the rows passes the
 * difference. Only the node that accepts the writes publishes its checksums, so when that node is wrong, only the others see a mismatch.
 */
import type { Prng } from '@cluster/core';
import { decodeJson, encodeJson } from '@cluster/core/support';
import { DivergenceVote } from '@cluster/manager/internal';
import type { divergenceMachine } from '@cluster/manager/machines';
import { nemesis, type NodePorts, type Process, World } from '@cluster/sim';
import * as z from 'zod';
import { pass, passForever, type Scenario } from '../scenario.ts';
import { pickCounts, playedKind, type SeedOptions, type SeedResult, type WorldKind } from '../world-kind.ts';
import { simulatedCalls } from './calls.ts';

/** A planted bug. */
export interface DivergenceMutant {
  readonly name: string;
  readonly machine?: typeof divergenceMachine;
  /** A request does not start a comparison at its receiver. */
  readonly isRequestPassive?: boolean;
}

export const divergenceInvariants = {
  healthySpared: 'only a diverged replica is marked corrupt',
  found: 'after the faults, a diverged minority is repaired',
} as const;

const times = { blockMs: 100, pollMs: 400, repairMs: 300, faultsMs: 5000, calmMs: 4000 };
/** The scan passes each row once in this many blocks. */
const scanBlocks = 8;
const mustHappen = ['writerDiverged', 'followerDiverged', 'repairs', 'crashes', 'pauses', 'partitions'];
const requestSchema = z.object({ block: z.int(), checksum: z.int() });
const accepted = { expected: 'checksum message', bytesMax: 1024 };

/** What a replica has on disk. */
interface Replica {
  applied: number;
  /** 0: the data is right. Replicas with the same other value have the same wrong data. */
  error: number;
  isCorrupt: boolean;
}

class Run {
  readonly #world: World;
  readonly #prng: Prng;
  readonly #mutant: DivergenceMutant;
  readonly #isWatched: boolean;
  readonly #replicas: ReadonlyMap<string, Replica>;
  readonly #names: readonly string[];
  /** For each block, the latest checksum that the writer had when it accepted the block's writes. */
  readonly #log: ({ readonly block: number; readonly checksum: number } | null)[] = [];
  #writer = 'n1';

  constructor(seed: number, { trace, started, nodes, watched }: SeedOptions, mutant: DivergenceMutant) {
    this.#world = new World({ seed, trace, ...(watched === undefined ? {} : { network: watched }) });
    started(this.#world);
    this.#prng = this.#world.prng.fork('divergence');
    this.#mutant = mutant;
    this.#isWatched = watched !== undefined;
    this.#names = Array.from({ length: nodes ?? this.#prng.between(2, 7) }, (_, i) => `n${i + 1}`);
    this.#replicas = new Map(this.#names.map((name) => [name, { applied: 0, error: 0, isCorrupt: false }]));
  }

  *play(): Scenario<SeedResult> {
    const world = this.#world;
    for (const [name, replica] of this.#replicas) world.spawn(name, (ports) => this.#boot(ports, replica));
    for (let atMs = 500; atMs < times.faultsMs; atMs += 700) world.after(atMs, () => this.#diverge());
    if (this.#isWatched) return yield* passForever();
    const weights = { crashAtDisk: 0, crashTwice: 0 };
    const plan = { nodes: this.#names, durationMs: times.faultsMs, everyMs: 500, lastsMaxMs: 1500, weights };
    world.schedule(nemesis(world.prng, plan));
    yield* pass(times.faultsMs + times.calmMs);
    const wrong = this.#diverged();
    if (wrong.length > 0 && 2 * wrong.length < this.#names.length)
      world.fail(divergenceInvariants.found, `${wrong.join(', ')} still differs`);
    return { steps: world.steps, coverage: pickCounts(world, mustHappen) };
  }

  #diverged(): readonly string[] {
    return this.#names.filter((name) => this.#replicas.get(name)?.error !== 0);
  }

  /** At most half of the replicas are wrong. With exactly half, there is no majority, and no healthy replica may be discarded. */
  #diverge(): void {
    const prng = this.#prng;
    if (prng.chance(0.3)) this.#writer = prng.pick(this.#names) as string;
    const name = prng.pick(this.#names) as string;
    const replica = this.#replicas.get(name) as Replica;
    if (replica.error !== 0 || 2 * (this.#diverged().length + 1) > this.#names.length) return;
    replica.error = prng.between(1, 2);
    this.#world.counters.add(name === this.#writer ? 'writerDiverged' : 'followerDiverged');
  }

  #boot(ports: NodePorts, replica: Replica): Process {
    const { name, clock, tracer } = ports;
    const world = this.#world;
    const checksums = new Map<number, number>();
    let onMismatch = (_block: number): void => undefined;
    const calls = simulatedCalls(ports, 'checksums');
    const repair = (): void => {
      Object.assign(replica, { applied: this.#log.length, error: 0, isCorrupt: false });
      world.counters.add('repairs');
    };
    const vote = new DivergenceVote({
      nodeId: name,
      group: 0,
      clock,
      tracer,
      pollMs: times.pollMs,
      machine: this.#mutant.machine,
      members: () => this.#names,
      checksums: {
        of: (block) => checksums.get(block) ?? null,
        onMismatch: (listener) => ((onMismatch = listener), () => undefined),
        markCorrupt: (reason) => {
          if (replica.error === 0) world.fail(divergenceInvariants.healthySpared, `${name}: ${reason}`);
          replica.isCorrupt = true;
          checksums.clear();
          clock.setTimer(times.repairMs, repair);
        },
      },
      request: (to, request, respond) =>
        calls.ask(to, encodeJson(request), 2 * times.pollMs, (outcome) => {
          if (outcome.ok) respond(decodeJson(z.int().nullable(), outcome.value, accepted));
        }),
      onBug: (error) => world.fail('no core throws', `${name}: ${String(error)}`),
    });
    calls.serve((_from, bytes, done) => {
      const request = decodeJson(requestSchema, bytes, accepted);
      const own = this.#mutant.isRequestPassive ? checksums.get(request.block) : vote.serve(request);
      done({ ok: true, value: encodeJson(own ?? null) });
    });
    const apply = (): void => {
      clock.setTimer(times.blockMs * (0.5 + this.#prng.float()), apply);
      if (replica.isCorrupt) return;
      for (; replica.applied < this.#log.length; replica.applied++) {
        const block = replica.applied;
        const mark = this.#log[block];
        if (mark && (checksums.get(mark.block) ?? mark.checksum) !== mark.checksum) onMismatch(mark.block);
        checksums.set(block, 10 * block + (block % scanBlocks === 0 ? replica.error : 0));
      }
      if (name !== this.#writer) return;
      const block = replica.applied - 1;
      const checksum = checksums.get(block);
      this.#log.push(checksum === undefined ? null : { block, checksum });
    };
    if (replica.isCorrupt) clock.setTimer(times.repairMs, repair);
    apply();
    return { stop: () => vote.stop() };
  }
}

/** The world with a planted bug, or without one. */
export const divergenceWorldWith = (mutant: DivergenceMutant): WorldKind =>
  playedKind({
    name: 'divergence',
    mustHappen,
    begin: (seed, options) => new Run(seed, options, mutant).play(),
  });

export const divergenceWorld: WorldKind = divergenceWorldWith({ name: 'sound' });
