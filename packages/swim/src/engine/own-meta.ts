/** This member's tags as the encoded Meta that it spreads. */
import { type SwimConfig, tagsOf } from '../config.ts';
import { tagReserved, tagsTooLarge } from '../errors.ts';
import { sharedBytes } from '../wire/messages.ts';
import { encodeTags, metaBytesMax, metadataTag, type Tags } from '../wire/meta.ts';

/** @throws ClusterError `SWIM_TAG_RESERVED` or `SWIM_TAGS_TOO_LARGE`. */
export function ownMeta(config: SwimConfig, tags: Tags): Uint8Array {
  if (metadataTag in tags) throw tagReserved(metadataTag);
  const meta = encodeTags(tagsOf(config, tags));
  if (meta.length > metaBytesMax) throw tagsTooLarge(meta.length, metaBytesMax);
  return sharedBytes(meta);
}
