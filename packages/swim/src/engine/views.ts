/** Converts the core's records to the `Member` objects of the API. The tags of each Meta are decoded once. */
import type { MemberRecord } from '../core/effects.ts';
import type { Member, MemberState } from '../member.ts';
import { decodeTags, metadataTag, metadataTagValue, type Tags } from '../wire/meta.ts';

const states: Readonly<Record<MemberRecord['state'], MemberState>> = {
  alive: 'Alive',
  suspect: 'Suspect',
  dead: 'Dead',
  left: 'Left',
};

interface ReadMeta {
  /** The tags that the application has set. */
  readonly tags: Tags;
  readonly exchangesMetadata: boolean;
}

// Members in one process share the bytes: see `DecodeCache`.
const readMetas = new WeakMap<Uint8Array, ReadMeta>();

export function memberOf(record: MemberRecord): Member {
  const { name, address, incarnation, lastSeenMs, stateChangedMs, meta } = record;
  const { tags } = readMeta(meta);
  return { name, address, state: states[record.state], incarnation, tags, lastSeenMs, stateChangedMs };
}

export function readMeta(meta: Uint8Array): ReadMeta {
  let read = readMetas.get(meta);
  if (read === undefined) {
    const { [metadataTag]: version, ...tags } = decodeTags(meta);
    read = { tags: Object.freeze(tags), exchangesMetadata: version === metadataTagValue };
    readMetas.set(meta, read);
  }
  return read;
}
