import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { v8Collector, YoungCollections } from '../src/node/young-collections.ts';

const mebi = 1024 * 1024;

/** A process in which buffers are freed only by the collections that are asked for. */
function setUp() {
  const heap = { bufferBytes: 0, liveBytes: 0, young: 0, afterFull: (): void => undefined };
  const collections = new YoungCollections({
    afterFull: (run) => (heap.afterFull = run),
    bufferBytes: () => heap.bufferBytes,
    collectYoung: () => {
      heap.young++;
      heap.bufferBytes = heap.liveBytes;
    },
  });
  const move = (mebibytes: number, freshBytesEach = mebi): void => {
    for (let i = 0; i < mebibytes; i++) {
      heap.bufferBytes += freshBytesEach;
      collections.moved(mebi);
    }
  };
  const fullCollections = (mebibytesBetween: number, count = 3): void => {
    for (let i = 0; i < count; i++) {
      move(mebibytesBetween);
      heap.afterFull();
    }
  };
  return { heap, collections, move, fullCollections };
}

test('young garbage is collected every few MiB, once full collections have followed each other', () => {
  const { heap, move, fullCollections } = setUp();
  fullCollections(32);
  expect(heap.young).toBe(0);
  move(40);
  expect(heap.young).toBeGreaterThanOrEqual(9);
  expect(heap.young).toBeLessThanOrEqual(14);
});

test.each([
  ['little was moved between them', 1, 10],
  ['they are rare', 200, 10],
  ['there were only two', 32, 2],
])('nothing is collected after full collections where %s', (_why, mebibytes, count) => {
  const { heap, move, fullCollections } = setUp();
  fullCollections(mebibytes, count);
  move(40);
  expect(heap.young).toBe(0);
});

test('nothing is collected while messages take no fresh memory', () => {
  const { heap, move, fullCollections } = setUp();
  fullCollections(32);
  move(40, 0);
  expect(heap.young).toBe(0);
});

test('large buffers cause one collection each, so that none of them grows old', () => {
  const { heap, move, fullCollections } = setUp();
  fullCollections(32);
  move(1, 0);
  heap.bufferBytes += 5 * mebi;
  heap.liveBytes = 5 * mebi;
  move(4, 0);
  expect(heap.young).toBe(1);
});

test('nothing is collected where the program has forbidden it', () => {
  const { heap, collections, move, fullCollections } = setUp();
  fullCollections(32);
  collections.isAllowed = false;
  move(40);
  expect(heap.young).toBe(0);
});

test('V8 frees young buffers at once when it is asked, and its flag is as it was', () => {
  const hadFlag = runInNewContext('typeof gc') as string;
  for (let i = 0; i < 3; i++) v8Collector.collectYoung();
  const wasteOf = (): number => Array.from({ length: 4 }, () => new Uint8Array(mebi)).length;
  wasteOf();
  const withWaste = v8Collector.bufferBytes();
  v8Collector.collectYoung();
  expect(v8Collector.bufferBytes()).toBeLessThan(withWaste - 3 * mebi);
  expect(runInNewContext('typeof gc')).toBe(hadFlag);
});
