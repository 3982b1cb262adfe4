/** A deployment with counted shards: its hosts and their settings, and the observer of their replicas. */
import type { Prng } from '@cluster/core';
import type { World } from '@cluster/sim';
import type { AppliedEntry } from '@cluster/transactions';
import { Clients } from '../cluster/clients.ts';
import { Deployment } from '../cluster/deployment.ts';
import type { ListDatabaseOptions } from '../cluster/list-database.ts';
import type { Machine } from '../cluster/machine.ts';
import { pick } from '../cluster/mix.ts';
import { type ProcessOptions, shardFile, shardName } from '../cluster/node-process.ts';
import { Operator } from '../cluster/operator.ts';
import { invariants } from './invariants.ts';
import { type Mix, timingsOf } from './mix.ts';
import { Observer } from './observer.ts';
import { Sizes, snapshotPrefix } from './sizes.ts';

export class Fleet extends Deployment {
  declare readonly mix: Mix;
  declare replicas: Mix['replicas'];
  readonly prng: Prng;
  readonly operator: Operator;
  readonly observer: Observer = new Observer(this);
  /** The Raft groups of the shards. */
  readonly groups: readonly number[];
  /** Null: the shards have their real, small sizes, and the disks are large. */
  readonly sizes: Sizes | null;
  /** The hosts that have a reason to refuse their start. */
  readonly mayExit = new Set<Machine>();
  /** They start without a number of replicas, so their handshake is that of a release without placement. */
  readonly oldHosts = new Set<Machine>();
  /** Whether a host starts without the setting `shards`. */
  lacksShards: (machine: Machine) => boolean = () => false;
  /** They report no free space, although their writes still succeed. */
  readonly shortOfSpace = new Set<Machine>();
  /** The sizes of a shard that fills its hosts, and their free space. */
  readonly filling = { usedBytes: new Map<number, number>(), freeBytes: new Map<Machine, number>() };
  /** Its list of `voters` omits it, so it has no Raft log. */
  gateway: Machine | null = null;
  /** Seeds that have not started yet. A node that lists only itself stays alone if the others form the cluster before it listens. */
  laterHosts: readonly Machine[] = [];
  /** They stay in every `join` list. A recovered directory remembers no peers, so the first host to start would have no seed. */
  recoveredHosts: readonly Machine[] = [];
  /** Whether a host completes a batch of a shard; null: every host does. */
  survives: ((name: string, entries: readonly AppliedEntry[]) => boolean) | null = null;
  /** Gets each entry that the log output blames. Unless it returns true, the entry is harmless, and the replica is retried. */
  takesNamedEntry: ((group: number, index: number) => boolean) | null = null;

  constructor(world: World, mix: Mix) {
    super(world, mix);
    this.prng = world.prng.fork('operator');
    this.operator = new Operator(this, new Clients(this, world.prng.fork('clients')), this.prng);
    this.groups = this.databases.slice(1).map(({ group }) => group);
    this.sizes = mix.hasSizes ? new Sizes(this) : null;
  }

  get hosts(): Machine[] {
    return this.members.filter((machine) => machine !== this.gateway);
  }

  anyHost(): Machine {
    return pick(this.prng, this.hosts);
  }

  /** The running hosts that vote in a group. */
  votersOf(group: number): Machine[] {
    const voters = this.observer.votersOf(group);
    return this.hosts.filter(({ name }) => voters.includes(name));
  }

  /** Whether a disk has the database or a snapshot of a shard. */
  hasFilesOf({ disk }: Machine, group: number): boolean {
    const prefixes = [`${shardName(group)}/`, snapshotPrefix(group)];
    return disk.names.files().some((path) => prefixes.some((prefix) => path.startsWith(prefix)));
  }

  hasSetAside({ disk }: Machine, group: number): boolean {
    return disk.names.files().some((path) => path.startsWith(`set-aside/${shardName(group)}.`));
  }

  did(action: string, detail = ''): void {
    this.operator.did(action, detail);
  }

  /** Records an action after which calls may fail. */
  strike(action: string, detail = ''): void {
    this.disturb();
    this.did(action, detail);
  }

  /** Repeats an attempt until it reports no problem. The run fails if that takes too long. */
  expect(
    invariant: string,
    attempt: () => Promise<string | null> | string | null,
    timeoutMs = 120_000,
  ): Promise<void> {
    return this.operator.expect(invariant, timeoutMs, async () => attempt());
  }

  protected override processOptions(machine: Machine): Omit<ProcessOptions, 'onExit'> {
    const { gateway, mix, observer, replicas } = this;
    const { database, flushes, racks, replaceAfterMs, voters } = mix;
    const options = super.processOptions(machine);
    // No host has a gateway as its seed, so one that starts first needs those that are still down.
    const seeds =
      machine === gateway
        ? [...this.machines.values()].filter((one) => one !== gateway)
        : [...new Set([...this.hosts, ...this.recoveredHosts, ...this.laterHosts])];
    const isPlacing = replicas !== 'all' && machine !== gateway && !this.oldHosts.has(machine);
    const spaceOf = (group: number): ListDatabaseOptions['space'] => ({
      freeBytes: () => this.filling.freeBytes.get(machine) ?? Infinity,
      usedBytes: () => this.filling.usedBytes.get(group) ?? 0,
    });
    return {
      ...options,
      config: {
        ...options.config,
        ...timingsOf(mix),
        voters: machine === gateway ? observer.votersOf(0) : { expect: voters, replaceAfterMs },
        join: seeds.map(({ address }) => address),
        rack: `rack${Number(machine.name.slice(1)) % racks}`,
      },
      counted: {
        count: mix.shards,
        ...(isPlacing && { replicas, replaceAfterMs }),
        freeBytes: () =>
          machine.disk.full || this.shortOfSpace.has(machine)
            ? 0
            : (this.filling.freeBytes.get(machine) ?? this.sizes?.freeBytes(machine) ?? 2 ** 40),
        sizeOf: (path) => {
          const group = this.groups.find((one) => shardFile(one) === path);
          return group === undefined
            ? undefined
            : (this.filling.usedBytes.get(group) ?? this.sizes?.measure(group));
        },
        onFileRemoved: (path) => {
          const group = this.groups.find((one) => shardFile(one) === path);
          if (group !== undefined) observer.deletes('filesRemoved', machine.name, group);
        },
      },
      ...(this.lacksShards(machine) && { counted: undefined, databases: options.databases.slice(0, 1) }),
      ...(database === 'lists' && { lists: { flushes, spaceOf } }),
      survives: (entries) => this.survives?.(machine.name, entries) ?? true,
      log: (level, message) => {
        this.note(`  ${machine.name} ${level}: ${message}`);
        if (level === 'error') this.#onError(machine, message);
      },
    };
  }

  /** Kills during a replay look like an entry that ends the process. The operator retries such a replica. */
  async #retry(machine: Machine, group: number): Promise<void> {
    this.strike('retryShard', `group ${group} at ${machine.name}`);
    do await this.world.wait(1000);
    while (!(await machine.call((manager) => manager.retryShard(group))).ok);
  }

  #onError(machine: Machine, message: string): void {
    const [, index, group] =
      /ended while it applied entry (\d+) of shard-(\d+)/.exec(message)?.map(Number) ?? [];
    // A kill may have come before that line, and this one is repeated at every start.
    const [, held = group, before = index] =
      /of shard-(\d+) is held before entry (\d+)/.exec(message)?.map(Number) ?? [];
    if (held !== undefined && this.takesNamedEntry?.(held, before as number) !== true)
      void this.#retry(machine, held);
    const isDiskFull = message.includes('DISK_FULL') || machine.disk.full;
    if (message.startsWith('the process exits') && !this.mayExit.has(machine) && !isDiskFull)
      this.world.fail(invariants.noFailure, `${machine.name}: ${message}`);
    // Bootstrap replaces the Raft logs. As at a start, that does not wait for disk space, and the operator restarts the node.
    if (message.startsWith('DISK_FULL') && !this.isFormed) machine.process?.options.onExit(message);
  }
}
