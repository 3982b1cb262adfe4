/** The tags in a member's Meta, in Serf's format: 0xFF, then a msgpack map of strings to strings. Any other Meta is only a role. */
import { noBytes } from '../core/messages.ts';
import { Reader, textOf, Writer } from './msgpack.ts';
import { WireError } from './wire-error.ts';

/** Key-value strings that a member announces about itself to all other members. */
export type Tags = Readonly<Record<string, string>>;

/** memberlist's limit for Meta. */
export const metaBytesMax = 512;
const tagsMagic = 0xff;

/** The tag of members that exchange metadata. It takes four bytes; its value is the version of the exchange. */
export const metadataTag = '~';
export const metadataTagValue = '1';

/** Tags as bytes, in Serf's form. */
export function encodeTags(tags: Tags): Uint8Array {
  const entries = Object.entries(tags).sort(([a], [b]) => (a < b ? -1 : 1));
  if (entries.length === 0) return noBytes;
  const writer = new Writer().u8(tagsMagic).map(entries.length);
  for (const [key, value] of entries) writer.key(key).text(value);
  return writer.take();
}

/** Decodes the tags. An invalid Meta has none: it is not refused, because members relay each Meta unread. */
export function decodeTags(meta: Uint8Array): Tags {
  try {
    if (meta.length === 0) return {};
    if (meta[0] !== tagsMagic) return { role: textOf(meta) };
    const tags: [string, string][] = [];
    for (const [key, value] of new Reader(meta, 1, metaBytesMax).map()) {
      if (value instanceof Uint8Array) tags.push([key, textOf(value)]);
    }
    return Object.fromEntries(tags);
  } catch (error) {
    if (error instanceof WireError) return {};
    throw error;
  }
}
