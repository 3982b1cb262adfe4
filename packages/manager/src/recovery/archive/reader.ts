/** Reads the objects of increments and bases. */
import { decodeJson } from '@cluster/core/support';
import type * as z from 'zod';
import { concatBytes } from '../../replication/snapshot-chunks.ts';
import {
  frameHeadBytes,
  headFrame,
  type IncrementHead,
  incrementHeadSchema,
  type Manifest,
  manifestSchema,
} from './format.ts';
import { type BaseName, baseObject, type IncrementName, incrementObject, partObject } from './names.ts';
import { archiveDamaged, type ArchivePlace, getObject, viewOf } from './objects.ts';

function parse<S extends z.ZodType>(schema: S, bytes: Uint8Array, object: string): z.output<S> {
  try {
    return decodeJson(schema, bytes, { expected: 'head', bytesMax: Infinity });
  } catch {
    throw archiveDamaged(object, 'has invalid metadata');
  }
}

/** The objects of an increment, in the order of its payload. */
export const objectsOf = (timeline: string, name: IncrementName): readonly string[] => [
  ...Array.from({ length: name.parts }, (_, part) => partObject(timeline, name.id, part)),
  incrementObject(timeline, name),
];

export interface Frame {
  readonly group: number;
  readonly bytes: Uint8Array;
}

/** Decodes one increment. @param next resolves to the payload of each of its objects in turn. */
export async function openIncrement(
  timeline: string,
  name: IncrementName,
  next: () => Promise<Uint8Array>,
): Promise<{ readonly head: IncrementHead; readonly frames: AsyncIterable<Frame> }> {
  const object = incrementObject(timeline, name);
  let [unread, left]: [Uint8Array, number] = [new Uint8Array(0), name.parts + 1];
  const hasMore = async (): Promise<boolean> => {
    for (; unread.length === 0 && left > 0; left--) unread = await next();
    return unread.length > 0;
  };
  const take = async (length: number): Promise<Uint8Array> => {
    const pieces: Uint8Array[] = [];
    for (let missing = length; missing > 0;) {
      if (!(await hasMore())) throw archiveDamaged(object, 'is truncated');
      const piece = unread.subarray(0, missing);
      pieces.push(piece);
      unread = unread.subarray(piece.length);
      missing -= piece.length;
    }
    return concatBytes(pieces);
  };
  const frame = async (): Promise<Frame> => {
    const prefix = viewOf(await take(frameHeadBytes));
    return { group: prefix.getUint32(0, true), bytes: await take(prefix.getUint32(4, true)) };
  };
  async function* frames(): AsyncGenerator<Frame> {
    while (await hasMore()) yield await frame();
  }
  const first = await frame();
  if (first.group !== headFrame) throw archiveDamaged(object, 'has no metadata');
  return { head: parse(incrementHeadSchema, first.bytes, object), frames: frames() };
}

/** Usually one GET. @throws ClusterError `MANAGER_ARCHIVE_DAMAGED` */
export async function readHead(place: ArchivePlace, name: IncrementName): Promise<IncrementHead> {
  const objects = objectsOf(place.timeline, name).values();
  const next = (): Promise<Uint8Array> => getObject(place, objects.next().value ?? '');
  return (await openIncrement(place.timeline, name, next)).head;
}

/** @throws ClusterError `MANAGER_ARCHIVE_DAMAGED` */
export async function readManifest(place: ArchivePlace, name: BaseName): Promise<Manifest> {
  const object = baseObject(place.timeline, name);
  return parse(manifestSchema, await getObject(place, object), object);
}
