/** The API of a member of a datacenter's LAN pool and of the WAN pool. */
import { complete, formatAddress } from '@cluster/core';
import { guardedLogger } from '@cluster/core/support';
import { calls } from '../arguments.ts';
import type { Member } from '../member.ts';
import type { SwimPorts } from '../ports.ts';
import { type Cancellable, Swim } from '../swim.ts';
import { parseAddress } from '../wire/addresses.ts';
import type { Tags } from '../wire/meta.ts';
import {
  type DatacenterConfig,
  type DatacenterConfigInput,
  parseDatacenterConfig,
  withWanAddress,
} from './config.ts';
import { datacenterTag, FloodJoin, type FloodPool, wanTag } from './flood-join.ts';

/** The ports of the two pools. Each pool needs its own incarnation store, and may have its own keys. */
export interface DatacenterPorts {
  readonly lan: SwimPorts;
  readonly wan: SwimPorts;
}

/** A member of its datacenter's LAN pool, and of the WAN pool between datacenters. */
export class Datacenter {
  /** The pool of this datacenter, with LAN timings. */
  readonly lan: Swim;
  /** The pool between datacenters, with WAN timings. It has no influence on `lan`. */
  readonly wan: Swim;
  readonly #config: DatacenterConfig;
  readonly #flood: FloodJoin;

  private constructor(config: DatacenterConfig, lan: Swim, wan: Swim, { clock, logger }: SwimPorts) {
    this.#config = config;
    this.lan = lan;
    this.wan = wan;
    this.#flood = new FloodJoin({
      datacenter: config.datacenter,
      periodMs: config.floodPeriodMs,
      clock,
      logger: guardedLogger(logger),
      lan,
      wan: poolOf(wan),
    });
    this.#flood.start();
  }

  /**
   * Starts a member of both pools. It is alone in both until it joins.
   * @throws ClusterError `SWIM_DATACENTER_CONFIG_INVALID`, or an error of `Swim.start`.
   */
  static async start(input: DatacenterConfigInput, ports: DatacenterPorts): Promise<Datacenter> {
    const config = parseDatacenterConfig(input);
    const wan = await Swim.start(config.wan, ports.wan);
    try {
      const address = formatAddress(wan.self.address);
      const lan = await Swim.start(withWanAddress(config.lan, address), ports.lan);
      return new Datacenter(config, lan, wan, ports.wan);
    } catch (error) {
      await wan.stop();
      throw error;
    }
  }

  get name(): string {
    return this.#config.datacenter;
  }

  /** Joins the datacenter through LAN addresses of its members. @returns how many responded. @throws as `Swim.join`. */
  join(seeds: readonly string[], options: Cancellable = {}): Promise<number> {
    return this.lan.join(seeds, options);
  }

  /**
   * Joins other datacenters through WAN addresses of their members. It is enough to call this on one member of a datacenter: the
   * other members follow automatically. While this process runs, the seeds are retried whenever no other datacenter is known. Call
   * it at each start, unless `wan` has a `dataDir`, which remembers the members.
   * @returns how many responded. @throws as `Swim.join`.
   */
  async joinWan(seeds: readonly string[], options: Cancellable = {}): Promise<number> {
    calls.check('join', { seeds }, options);
    this.#flood.remember([seeds].flat().map(parseAddress));
    return this.wan.join(seeds, options);
  }

  /** The members of the WAN pool, by datacenter. For this datacenter, `lan` knows more. */
  datacenters(): ReadonlyMap<string, readonly Member[]> {
    const all = new Map<string, Member[]>();
    for (const member of this.wan.members()) {
      const datacenter = member.tags[datacenterTag];
      if (datacenter === undefined) continue;
      const members = all.get(datacenter);
      if (members === undefined) all.set(datacenter, [member]);
      else members.push(member);
    }
    return all;
  }

  /** Replaces the tags of this member in its datacenter, except the two that connect the pools. */
  setTags(tags: Tags): void {
    const address = formatAddress(this.wan.self.address);
    this.lan.setTags({ ...tags, [datacenterTag]: this.name, [wanTag]: address });
  }

  /** Leaves both pools. */
  async leave(options: Cancellable = {}): Promise<void> {
    this.#flood.stop();
    await Promise.all([this.lan.leave(options), this.wan.leave(options)]);
  }

  /** Stops in both pools without announcing a leave. Idempotent. */
  async stop(): Promise<void> {
    this.#flood.stop();
    await Promise.all([this.lan.stop(), this.wan.stop()]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }
}

const poolOf = (swim: Swim): FloodPool => ({
  members: () => swim.members(),
  join: (seeds, done) => void complete(() => swim.join(seeds.map(formatAddress)), done),
});
