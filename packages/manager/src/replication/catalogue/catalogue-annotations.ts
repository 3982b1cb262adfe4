/**
 * The catalogue as annotations of the main log, beside the foundings.
 *
 * A leader before 0.8 keeps only the foundings when it writes annotations. The count must survive that, so it has the form of a closed
 * founding, of a group that cannot exist. A list of shards may get lost: the next leader derives it again from the foundings and the voters.
 */
import { decodeFoundings } from '../founding/founding-record.ts';
import {
  type CatalogueRecord,
  countedRecord,
  firstShardGroup,
  lastShardGroup,
  type ShardInfo,
} from './catalogue.ts';

type Annotations = ReadonlyMap<string, number>;

const countKey = `group/${lastShardGroup + 1}`;
const lists = ['shards', 'retired'] as const;
const keyLengthMax = 254;

/** Replaces the catalogue. A key lists at least six shards, as `shards 3=acme 4=bolt`, because the number of keys is limited. */
export function withCatalogue(annotations: Annotations | undefined, record: CatalogueRecord): Annotations {
  const next = new Map(
    [...(annotations ?? [])].filter(([key]) => !lists.some((list) => key.startsWith(`${list} `))),
  );
  if (record.count !== null) return next.set(countKey, record.count).set(`${countKey}/log`, 1);
  for (const list of lists) {
    let key: string = list;
    for (const { group, name } of record[list]) {
      const item = ` ${group}=${name}`;
      if (key.length + item.length > keyLengthMax) {
        next.set(key, 0);
        key = list;
      }
      key += item;
    }
    if (key !== list) next.set(key, 0);
  }
  return next;
}

/** @returns null if none is recorded, as in a cluster without shards. */
export function catalogueIn(annotations: Annotations = new Map()): CatalogueRecord | null {
  const count = annotations.get(countKey);
  if (count !== undefined) return countedRecord(count);
  const read = (list: string): readonly ShardInfo[] =>
    [...annotations.keys()]
      .filter((key) => key.startsWith(`${list} `))
      .flatMap((key) => [...key.matchAll(/ (\d+)=(\S+)/g)])
      .map(([, group, name = '']) => ({ group: Number(group), name }));
  const [shards, retired] = [read('shards'), read('retired')];
  return shards.length + retired.length === 0 ? null : { count: null, shards, retired };
}

/** The Raft groups of the shards that have a founding. */
export const foundedShards = (annotations: Annotations | undefined): readonly number[] =>
  [...decodeFoundings(annotations).keys()].filter(
    (group) => group >= firstShardGroup && group <= lastShardGroup,
  );
