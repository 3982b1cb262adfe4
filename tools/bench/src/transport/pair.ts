/** A contender's two processes: one serves, the other loads it, each on a core of its own. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Address } from '@cluster/core';
import type { Remote } from '@cluster/programs';
import { Credentials } from '@cluster/programs/cluster';
import { callAll, killAll, profiled, totalOf } from '../process/remotes.ts';
import type { StartOptions, Workplace } from '../process/workplace.ts';
import { type Listening, type Place, serverId } from './contender.ts';
import type { Load, LoadResult } from './load.ts';

export interface TransportPrograms {
  readonly server: string;
  readonly client: string;
}

export interface Identities {
  readonly server: Place;
  readonly client: Place;
  /** Clients that only dial. */
  readonly idle: readonly Place[];
}

/** Issues certificates of one cluster. */
export function issuer(): Readonly<Record<Place['role'], (nodeId: string) => Promise<Place>>> {
  const clusterName = 'bench';
  const credentials = new Credentials(clusterName);
  const issue = (role: Place['role']) => async (nodeId: string) => {
    const { tls } = await credentials[role](nodeId);
    return { clusterName, role, nodeId, tls };
  };
  return { node: issue('node'), client: issue('client') };
}

export async function issueIdentities(idle: number): Promise<Identities> {
  const { node, client } = issuer();
  return {
    server: await node(serverId),
    client: await node('loader'),
    idle: await Promise.all(Array.from({ length: idle }, (_, i) => client(`idle-${i}`))),
  };
}

export interface RunResult extends LoadResult {
  /** CPU time of both processes per message or request: less noisy than wall time on a busy machine. */
  readonly cpuUs: number;
}

/** Of one connection. */
export interface IdleCost {
  readonly serverBytes: number;
  /** CPU time to keep it open, in µs per second. */
  readonly serverCpu: number;
  readonly bothCpu: number;
}

export class Pair {
  readonly #server: Remote;
  readonly #client: Remote;
  readonly #address: Address;

  private constructor(server: Remote, client: Remote, address: Address) {
    this.#server = server;
    this.#client = client;
    this.#address = address;
  }

  static async start(
    place: Workplace,
    { server, client }: TransportPrograms,
    name: string,
    identities: Identities,
    how: StartOptions,
  ): Promise<Pair> {
    const serving = place.start(`${name}-server`, server, { args: [name], core: 0, ...how });
    const loading = place.start(`${name}-client`, client, { args: [name], core: 1, ...how });
    const { address } = await serving.call<Listening>('listen', identities.server);
    return new Pair(serving, loading, address);
  }

  async connect({ client }: Identities): Promise<this> {
    await this.#client.call('connect', { place: client, server: this.#address });
    return this;
  }

  async run(load: Load): Promise<RunResult> {
    const before = await totalOf(this.#both, 'cpuUs');
    const result = await this.#client.call<LoadResult>('run', load);
    return { ...result, cpuUs: ((await totalOf(this.#both, 'cpuUs')) - before) / result.operations };
  }

  /** A run during which both processes write a CPU profile. */
  async profile(load: Load, directory: string, label: string): Promise<void> {
    await profiled(this.#both, directory, label, () => this.run(load));
  }

  /** Gives both processes the live objects of an application. */
  async fillHeaps(): Promise<void> {
    await callAll(this.#both, 'fillHeap');
  }

  get #both(): readonly Remote[] {
    return [this.#server, this.#client];
  }

  async idle({ idle }: Identities, watchMs: number): Promise<IdleCost> {
    // The first connections pay for one-time setup.
    const few = Math.ceil(idle.length / 5);
    await this.#client.call('idle', { places: idle.slice(0, few), server: this.#address });
    const before = await this.#server.call<number>('memory');
    await this.#client.call('idle', { places: idle.slice(few), server: this.#address });
    const after = await this.#server.call<number>('memory');
    const startMs = performance.now();
    const used = await callAll<number>(this.#both, 'cpuUs');
    await sleep(watchMs);
    const usedAfter = await callAll<number>(this.#both, 'cpuUs');
    const [serverUs = 0, clientUs = 0] = usedAfter.map((us, i) => us - (used[i] as number));
    const connectionSeconds = ((performance.now() - startMs) / 1000) * idle.length;
    return {
      serverBytes: (after - before) / (idle.length - few),
      serverCpu: serverUs / connectionSeconds,
      bothCpu: (serverUs + clientUs) / connectionSeconds,
    };
  }

  kill(): Promise<void> {
    return killAll(this.#both);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }
}
