/** What every `ArchiveStore` must do. */
import { randomBytes } from 'node:crypto';
import { expect, it } from 'vitest';
import type { ArchiveStore } from '../src/recovery/archive/store.ts';

/** @param open returns an empty store. */
export function archiveStoreConformance(open: () => ArchiveStore | Promise<ArchiveStore>): void {
  const namesIn = async (store: ArchiveStore, prefix: string): Promise<string[]> =>
    (await Array.fromAsync(store.list(prefix, {}))).toSorted();
  const one = Uint8Array.of(1);

  it.each([0, 100, 16 * 2 ** 20])('returns the %d bytes that were put, also after a retry', async (size) => {
    const [store, bytes] = [await open(), randomBytes(size + 8).subarray(8)];
    await store.put('a/b.1', bytes, {});
    await store.put('a/b.1', bytes, {});
    expect(bytes.equals((await store.get('a/b.1', {})) as Uint8Array)).toBe(true);
    expect(await namesIn(store, '')).toEqual(['a/b.1']);
  });

  it('lists the full names under a prefix, at any depth', async () => {
    const store = await open();
    expect(await namesIn(store, '')).toEqual([]);
    await Promise.all(['a/1', 'a/b/2', 'ab/3', 'c'].map((name) => store.put(name, one, {})));
    expect(await namesIn(store, '')).toEqual(['a/1', 'a/b/2', 'ab/3', 'c']);
    expect(await namesIn(store, 'a/')).toEqual(['a/1', 'a/b/2']);
    expect(await namesIn(store, 'x/')).toEqual([]);
  });

  it('deletes one object, also twice', async () => {
    const store = await open();
    for (const name of ['a/1', 'a/2', 'b/1']) await store.put(name, one, {});
    for (const name of ['a/1', 'a/1', 'b/1', 'never/put']) await store.delete(name, {});
    expect(await store.get('a/1', {})).toBeNull();
    expect(await namesIn(store, '')).toEqual(['a/2']);
  });

  it('changes nothing for an aborted signal', async () => {
    const [store, call] = [await open(), { signal: AbortSignal.abort() }];
    await store.put('a', one, {});
    const results = await Promise.allSettled([
      store.put('b', one, call),
      store.get('a', call),
      store.delete('a', call),
      Array.fromAsync(store.list('', call)),
    ]);
    for (const result of results) expect(result).toMatchObject({ reason: { code: 'MANAGER_ABORTED' } });
    expect(await namesIn(store, '')).toEqual(['a']);
  });
}
