/** The managers of one cluster, and the processes that they share. */
import { execFile } from 'node:child_process';
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { freePorts, type Remote } from '@cluster/programs';
import type { Say } from '../measure.ts';
import { callAll, killAll } from '../process/remotes.ts';
import type { Workplace } from '../process/workplace.ts';
import type { ManagerOrder, NodeView } from './manager-program.ts';

export const host = '127.0.0.1';
export const seedCount = 3;
export const voterCount = 5;
/** After this time, what has not happened is taken to be stuck. */
const stuckMs = 180_000;
const progressEveryMs = 20_000;

/** The bundles of the managers' program and of the `cluster` command. */
export type Programs = Readonly<Record<'managers' | 'command', string>>;

export const nodeIdsOf = (size: number): string[] =>
  Array.from({ length: size }, (_, i) => `n${String(i).padStart(3, '0')}`);

/** Deals items out like cards. */
export const dealt = <T>(items: readonly T[], hands: number): T[][] =>
  Array.from({ length: Math.min(hands, items.length) }, (_, hand) =>
    items.filter((_item, i) => i % hands === hand),
  );

export const unready = (views: readonly NodeView[]): string[] =>
  views.flatMap(({ nodeId, reasons }) => (reasons.length === 0 ? [] : `${nodeId}: ${reasons.join(', ')}`));

export function summaryOf(views: readonly NodeView[]): string {
  const voters = views.filter(({ isVoter }) => isVoter).length;
  const alive = Math.min(...views.map((view) => view.alive));
  const reasons = unready(views);
  const counts = `${voters} voters, each node sees at least ${alive}, ${reasons.length} are not ready`;
  return [counts, ...reasons.slice(0, 2)].join('; ');
}

export class Fleet {
  readonly place: Workplace;
  readonly #programs: Programs;
  readonly #orders = new Map<string, ManagerOrder>();
  /** The managers of each process. */
  readonly #processes = new Map<Remote, Set<string>>();
  readonly #say: Say;
  #spawned = 0;

  private constructor(place: Workplace, programs: Programs, say: Say) {
    this.#say = say;
    this.place = place;
    this.#programs = programs;
  }

  /** Issues the secrets and loads the processes. No manager runs yet. */
  static async prepare(
    place: Workplace,
    programs: Programs,
    size: number,
    processes: number,
    say: Say,
  ): Promise<Fleet> {
    const fleet = new Fleet(place, programs, say);
    const ids = nodeIdsOf(size);
    const issued = await place.directory('secrets');
    await fleet.command('certs', issued, '--nodes', ids.join());
    // With `secrets`, the transport listens on the next port.
    const addresses = (await freePorts(size, 2)).map((port) => `${host}:${port}`);
    for (const [i, nodeId] of ids.entries()) {
      const directory = await place.directory(nodeId, ['secrets']);
      for (const file of ['authority.crt', 'gossip.key', `${nodeId}.crt`, `${nodeId}.key`])
        await copyFile(join(issued, file), join(directory, 'secrets', file));
      fleet.#orders.set(nodeId, {
        nodeId,
        address: addresses[i] as string,
        secrets: join(directory, 'secrets'),
        dataDir: join(directory, 'data'),
        join: addresses.slice(0, seedCount),
        voters: { expect: voterCount },
      });
    }
    await Promise.all(dealt(ids, processes).map((group) => fleet.spawn(group)));
    return fleet;
  }

  get ids(): readonly string[] {
    return [...this.#orders.keys()];
  }

  get size(): number {
    return this.#orders.size;
  }

  get remotes(): readonly Remote[] {
    return [...this.#processes.keys()];
  }

  remoteOf(nodeId: string): Remote {
    return this.remotes.find((remote) => this.#processes.get(remote)?.has(nodeId)) as Remote;
  }

  dataDirOf(nodeId: string): string {
    return (this.#orders.get(nodeId) as ManagerOrder).dataDir;
  }

  /** Loads a new process for managers that are not running. */
  async spawn(ids: readonly string[]): Promise<Remote> {
    const name = `managers-${this.#spawned++}`;
    const remote = this.place.start(name, this.#programs.managers);
    for (const others of this.#processes.values()) for (const id of ids) others.delete(id);
    this.#processes.set(remote, new Set(ids));
    await remote.call('cpuUs');
    return remote;
  }

  /** Starts managers concurrently. */
  async start(ids: readonly string[]): Promise<void> {
    const ordersFor = (own: ReadonlySet<string>): unknown[] =>
      ids.filter((id) => own.has(id)).map((id) => this.#orders.get(id));
    await Promise.all(Array.from(this.#processes, ([remote, own]) => remote.call('start', ordersFor(own))));
  }

  /** Lets a manager leave, and stops it. */
  stop(nodeId: string): Promise<void> {
    return this.remoteOf(nodeId).call('stop', nodeId);
  }

  async kill(remotes = this.remotes): Promise<void> {
    for (const remote of remotes) this.#processes.delete(remote);
    await killAll(remotes);
  }

  /** Calls a method that returns a result for each manager. */
  async ofEach<T>(method: string, argument?: unknown): Promise<T[]> {
    return (await callAll<T[]>(this.remotes, method, argument)).flat();
  }

  /** Polls all managers, as readiness probes would. @returns whether the condition came to hold in time. */
  async until(holds: (views: readonly NodeView[]) => boolean, timeoutMs = stuckMs): Promise<boolean> {
    let saidMs = performance.now();
    for (const endMs = saidMs + timeoutMs; performance.now() < endMs; await sleep(500)) {
      const views = await this.ofEach<NodeView>('views');
      if (holds(views)) return true;
      if (performance.now() - saidMs < progressEveryMs) continue;
      saidMs = performance.now();
      this.#say(`  ${summaryOf(views)}`);
    }
    return false;
  }

  /** Whether all managers see each other and are ready, and the voters are complete. */
  readonly isWhole = (views: readonly NodeView[]): boolean =>
    views.length === this.size &&
    views.every(({ alive, reasons }) => alive === this.size && reasons.length === 0) &&
    views.filter(({ isVoter }) => isVoter).length === voterCount;

  /** Runs the `cluster` command. @returns its standard output. @throws Error unless it exits with 0. */
  async command(...args: readonly string[]): Promise<string> {
    const options = { timeout: stuckMs, maxBuffer: 2 ** 26 };
    return (await promisify(execFile)(process.execPath, [this.#programs.command, ...args], options)).stdout;
  }
}
