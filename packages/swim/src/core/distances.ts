/**
 * Determines which members are in different datacenters, by the tag `datacenterTag`. Between them, probe and suspicion timeouts are
 * multiplied by `wanTimes`. A member without the tag is local to all.
 *
 * Deviation: Consul has a second pool for the WAN, with a second socket and a second member list. Here there is one pool (decision
 * 0034).
 */
import type { SwimConfig } from '../config.ts';
import { decodeTags } from '../wire/meta.ts';
import type { SuspicionSettings } from './suspicion.ts';

type Placed = { readonly meta: Uint8Array } | undefined;

export class Distances {
  readonly wanTimes: number;
  /** The settings for a suspicion that only members of other datacenters have raised. */
  readonly wan: SuspicionSettings;
  readonly #tag: string | undefined;
  readonly #names = new WeakMap<Uint8Array, string>();

  constructor(config: SwimConfig) {
    const { datacenterTag, wanTimes = 3, probePeriodMs, suspectTimeoutMs } = config;
    this.wanTimes = wanTimes;
    this.#tag = wanTimes === 1 ? undefined : datacenterTag;
    this.wan = {
      ...config,
      probePeriodMs: wanTimes * probePeriodMs,
      suspectTimeoutMs: wanTimes * suspectTimeoutMs,
    };
  }

  areFar(one: Placed, other: Placed): boolean {
    const here = this.datacenterOf(one);
    if (here === '') return false;
    const there = this.datacenterOf(other);
    return there !== '' && there !== here;
  }

  /** `''`: not known. */
  datacenterOf(member: Placed): string {
    if (this.#tag === undefined || member === undefined) return '';
    let name = this.#names.get(member.meta);
    if (name === undefined) this.#names.set(member.meta, (name = decodeTags(member.meta)[this.#tag] ?? ''));
    return name;
  }
}
