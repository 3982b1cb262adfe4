/**
 * Compares the metadata that members show of each other with what the owners have written. Only its owner writes a map,
 * so each version has exactly one content. A member that shows a version must show that content, and must not go back
 * to an older version.
 */
import type { World } from '@cluster/sim';

export interface ShownMap {
  readonly version: { readonly boot: number; readonly counter: number };
  readonly collectedTo: number;
  readonly entries: ReadonlyMap<string, { readonly value: Uint8Array | null }>;
}

interface Write {
  readonly counter: number;
  readonly key: string;
  /** Null: deleted. */
  readonly value: string | null;
}

interface Life {
  readonly owner: string;
  /** Orders the runs of an owner. */
  readonly ordinal: number;
  readonly writes: Write[];
}

interface Seen {
  readonly ordinal: number;
  readonly boot: number;
  readonly counter: number;
}

const decoder = new TextDecoder();

export class MetadataChecker {
  readonly #world: World;
  readonly #ordersLives: boolean;
  readonly #lives = new Map<number, Life>();
  readonly #begun = new Map<string, number>();
  readonly #seen = new Map<string, Map<string, Seen>>();

  /**
   * @param ordersLives whether owners persist their incarnation. Without it, members cannot tell immediately which of two runs is
   * newer.
   */
  constructor(world: World, ordersLives: boolean) {
    this.#world = world;
    this.#ordersLives = ordersLives;
  }

  /** A process has started. As an owner it begins a new run, and as an observer it has seen nothing yet. */
  started(node: string, boot: number): void {
    const ordinal = (this.#begun.get(node) ?? 0) + 1;
    this.#begun.set(node, ordinal);
    this.#lives.set(boot, { owner: node, ordinal, writes: [] });
    this.#seen.set(node, new Map());
  }

  wrote(boot: number, counter: number, key: string, value: string | null): void {
    this.#lives.get(boot)?.writes.push({ counter, key, value });
  }

  /** The last recorded write was refused. */
  refused(boot: number): void {
    this.#lives.get(boot)?.writes.pop();
  }

  /** The observer has forgotten the owner, so the next version that it shows may be older. */
  reaped(observer: string, owner: string): void {
    this.#seen.get(observer)?.delete(owner);
  }

  /** Checks what an observer shows of an owner. To be called after each change. */
  shows(observer: string, owner: string, map: ShownMap): void {
    const { boot, counter } = map.version;
    const life = this.#lives.get(boot);
    if (counter === 0) return;
    if (life === undefined || life.owner !== owner)
      return this.#world.fail(
        'only the owner writes its map',
        `${observer} holds a life ${boot} of ${owner}`,
      );
    const seen = this.#seen.get(observer);
    const before = seen?.get(owner);
    const now = { ordinal: life.ordinal, boot, counter };
    if (before !== undefined) this.#compare(observer, owner, before, now, map);
    seen?.set(owner, now);
    const shown = textOf(map);
    const written = contentAt(life, counter);
    if (shown !== written) {
      this.#world.fail(
        'a map is what its owner had written, deletions included',
        `${observer} shows of ${owner} at ${life.ordinal}/${counter} ${shown}, written was ${written}`,
      );
    }
  }

  #compare(observer: string, owner: string, before: Seen, now: Seen, { collectedTo }: ShownMap): void {
    const isSameLife = before.boot === now.boot;
    if (isSameLife && before.counter < collectedTo && now.counter > before.counter && observer !== owner)
      this.#world.counters.add('wholeMaps');
    if (!isSameLife) this.#world.counters.add('newLives');
    if (!isSameLife && !this.#ordersLives) return;
    const isBack = now.ordinal < before.ordinal || (isSameLife && now.counter < before.counter);
    if (!isBack) return;
    this.#world.fail(
      'nobody goes back to what is older',
      `${observer} had ${owner} at ${before.ordinal}/${before.counter} and has ${now.ordinal}/${now.counter}`,
    );
  }
}

const sorted = (entries: Iterable<readonly [string, string]>): string =>
  [...entries]
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, value]) => `${key}=${value}`)
    .join(' ');

/** The visible content of a map on one line. Long values are cut off. */
export function textOf({ entries }: ShownMap): string {
  const visible: (readonly [string, string])[] = [];
  for (const [key, { value }] of entries)
    if (value !== null) visible.push([key, decoder.decode(value).slice(0, 24)]);
  return sorted(visible);
}

function contentAt({ writes }: Life, counter: number): string {
  const content = new Map<string, string>();
  for (const write of writes) {
    if (write.counter > counter) break;
    if (write.value === null) content.delete(write.key);
    else content.set(write.key, write.value.slice(0, 24));
  }
  return sorted(content);
}
