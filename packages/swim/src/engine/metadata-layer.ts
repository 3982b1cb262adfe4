/** Runs the metadata core, and connects it to membership and to the API. */
import { Driver } from '@cluster/core';
import { metadataTooLarge } from '../errors.ts';
import type { MemberHappening } from '../member.ts';
import type { MetadataEffect, MetadataInput } from '../metadata/effects.ts';
import { MetadataCore } from '../metadata/metadata-core.ts';
import type { OwnerMap } from '../metadata/owner-map.ts';
import { textBytes } from '../metadata/owner-map.ts';
import { decodeMetadata, encodeMetadata } from '../wire/metadata.ts';
import { envelopeBytes } from '../wire/packet.ts';
import type { EngineContext } from './engine-context.ts';
import { Listeners } from './listeners.ts';

/** A change of one key in a member's map. */
export interface MetadataChange {
  readonly member: string;
  readonly key: string;
  /** Undefined when the key was deleted, or the member was forgotten. */
  readonly value: Uint8Array | undefined;
}

// Bytes of a compound packet and of the user message in it, besides the payload.
const framingBytes = 8;

export class MetadataLayer {
  readonly #context: EngineContext;
  readonly #core: MetadataCore;
  readonly #driver: Driver<MetadataInput, MetadataEffect>;
  readonly #listeners: Listeners<MetadataChange>;

  constructor(context: EngineContext) {
    const { config, ports, onBug } = context;
    const { seed, clock, tracer } = ports;
    this.#context = context;
    this.#listeners = new Listeners(context.logger);
    this.#core = new MetadataCore({ config, seed });
    this.#driver = new Driver({
      node: config.name,
      name: 'metadata',
      core: this.#core,
      clock,
      execute: (effect) => this.#execute(effect),
      onBug,
      tracer,
      view: () => this.#core.view,
    });
  }

  start(epoch: number): void {
    this.#driver.dispatch({ type: 'START', epoch });
  }

  stop(): void {
    this.#driver.stop();
  }

  handleMemberEvent({ type: notice, member: { name, address } }: MemberHappening, speaks: boolean): void {
    this.#driver.dispatch({ type: 'MEMBER', notice, name, address, speaks });
  }

  /** @returns a function that unsubscribes. */
  onChange(listener: (change: MetadataChange) => void): () => void {
    return this.#listeners.add(listener);
  }

  receive(bytes: Uint8Array): void {
    const message = decodeMetadata(bytes);
    if (typeof message === 'string') return this.#context.metrics.rejected('packets', message);
    this.#driver.dispatch({ type: 'HEARD', message });
  }

  /** @throws ClusterError `SWIM_METADATA_TOO_LARGE`, with nothing changed. */
  set(key: string, value: Uint8Array): void {
    const { keyBytesMax, valueBytesMax, ownerBytesMax } = this.#context.config.metadata;
    const check = (what: string, bytes: number, max: number): void => {
      if (bytes > max) throw metadataTooLarge(what, bytes, max);
    };
    check('key', textBytes(key), keyBytesMax);
    check('value', value.length, valueBytesMax);
    check('map', this.#core.bytesWith(key, value), ownerBytesMax);
    // Copied: callers may reuse their buffer immediately.
    this.#driver.dispatch({ type: 'WRITE', key, value: new Uint8Array(value) });
  }

  /** @returns whether the key was there. */
  delete(key: string): boolean {
    const entry = this.map(this.#context.config.name).entries.get(key);
    if (entry === undefined || entry.value === null) return false;
    this.#driver.dispatch({ type: 'WRITE', key, value: null });
    return true;
  }

  map(member: string): OwnerMap {
    return this.#core.map(member);
  }

  /** Size of all maps together. */
  get bytes(): number {
    return this.#core.bytes;
  }

  owners(): readonly string[] {
    return this.#core.owners();
  }

  #execute(effect: MetadataEffect): void {
    const { config, wire, dispatch, sendOverStream, metrics, limitedLogger } = this.#context;
    switch (effect.type) {
      case 'send': {
        const { to, message } = effect;
        const payload = encodeMetadata(message);
        const fits = payload.length + framingBytes + envelopeBytes(wire) <= config.packetBytesMax;
        return fits ? dispatch({ type: 'USER_SEND', to, payload }) : sendOverStream(to, payload);
      }
      case 'changed':
        for (const { key, value } of effect.changes)
          this.#listeners.notify({ member: effect.owner, key, value: value?.slice() });
        return;
      case 'countRefused':
        if (effect.reason === 'too_large')
          limitedLogger.log(
            'warn',
            'ignoring metadata of another member: ownerBytesMax or totalBytesMax exceeded',
          );
        return metrics.rejected('packets', effect.reason);
    }
  }
}
