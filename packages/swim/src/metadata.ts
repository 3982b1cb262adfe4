/** The API of metadata: each member writes its own map, and reads the maps of all members. */
import { EventHub } from '@cluster/core';
import { calls } from './arguments.ts';
import type { MetadataChange, MetadataLayer } from './engine/metadata-layer.ts';
import { metadataOff } from './errors.ts';

/** A slow consumer lost `dropped` changes. Read `entries` again. */
export interface MetadataOverflow {
  readonly member: null;
  readonly dropped: number;
}

/** One key-value map per member, written by its owner and replicated to all. */
export class Metadata {
  readonly #layer: MetadataLayer | null;
  readonly #self: string;
  readonly #changes = new EventHub<MetadataChange | MetadataOverflow>({
    onOverflow: (dropped) => ({ member: null, dropped }),
  });

  /** @internal */
  constructor(layer: MetadataLayer | null, self: string) {
    this.#layer = layer;
    this.#self = self;
    layer?.onChange((change) => this.#changes.publish(change));
  }

  /**
   * Writes a key of this member's map, which spreads to every member. The map does not survive a restart of this member.
   * @param value a string is stored as UTF-8.
   * @throws ClusterError `SWIM_METADATA_TOO_LARGE`, with nothing changed; `SWIM_METADATA_OFF`.
   */
  set(key: string, value: Uint8Array | string): void {
    calls.check('metadata.set', { key, value });
    this.#on().set(key, typeof value === 'string' ? new TextEncoder().encode(value) : value);
  }

  /** @returns whether the key was there. @throws ClusterError `SWIM_METADATA_OFF` */
  delete(key: string): boolean {
    calls.check('metadata.delete', { key });
    return this.#on().delete(key);
  }

  /** The value of a key in the map of a member (default: this one), as known here. */
  get(key: string, member: string = this.#self): Uint8Array | undefined {
    return this.#layer?.map(member).entries.get(key)?.value?.slice();
  }

  /** Like `get`, decoded as UTF-8. */
  getText(key: string, member?: string): string | undefined {
    const value = this.get(key, member);
    return value === undefined ? undefined : new TextDecoder().decode(value);
  }

  /** The map of a member (default: this one). A member that died or left is shown until it is reaped. */
  entries(member: string = this.#self): ReadonlyMap<string, Uint8Array> {
    const entries = new Map<string, Uint8Array>();
    for (const [key, { value }] of this.#layer?.map(member).entries ?? [])
      if (value !== null) entries.set(key, value.slice());
    return entries;
  }

  /** Members that have written something. */
  members(): readonly string[] {
    return this.#layer?.owners().filter((owner) => this.entries(owner).size > 0) ?? [];
  }

  /** Streams changes from now on, including local ones. A consumer more than 1,024 behind loses the oldest, and gets one overflow. */
  events(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncIterableIterator<MetadataChange | MetadataOverflow> {
    return this.#changes.subscribe(options);
  }

  /** Ends all consumers, because the member has stopped. */
  close(): void {
    this.#changes.close();
  }

  #on(): MetadataLayer {
    if (this.#layer === null) throw metadataOff();
    return this.#layer;
  }
}
