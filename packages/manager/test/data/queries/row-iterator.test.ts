import { settle } from '@cluster/sim/testing';
import { expect, test } from 'vitest';
import { endingPromptly } from '../../../src/data/queries/reads/row-iterator.ts';

/** Yields one row, and then waits for a fetch. */
function slowRows(signal?: AbortSignal) {
  const cursor = { isOpen: true, finishFetch: (): void => undefined };
  async function* read(): AsyncGenerator<number> {
    try {
      yield 1;
      await new Promise<void>((resolve) => (cursor.finishFetch = resolve));
      yield 2;
    } finally {
      cursor.isOpen = false;
    }
  }
  return { cursor, rows: endingPromptly(read(), signal === undefined ? {} : { signal }) };
}

test('return() ends a row iterator during a fetch, and the cursor is released afterwards', async () => {
  const { cursor, rows } = slowRows();
  expect(await rows.next()).toEqual({ done: false, value: 1 });
  const pending = rows.next();
  expect(await rows.return(undefined)).toMatchObject({ done: true });
  expect(await pending).toMatchObject({ done: true });
  cursor.finishFetch();
  await settle();
  expect(cursor.isOpen).toBe(false);
});

test('the signal rejects a pending fetch', async () => {
  const controller = new AbortController();
  const { rows } = slowRows(controller.signal);
  await rows.next();
  const pending = rows.next();
  controller.abort();
  await expect(pending).rejects.toMatchObject({ code: expect.stringMatching(/_ABORTED$/) });
  expect(await rows.next()).toMatchObject({ done: true });
});

test('return() between two fetches waits until the cursor is released', async () => {
  const { cursor, rows } = slowRows();
  await rows.next();
  await rows.return(undefined);
  expect(cursor.isOpen).toBe(false);
});

test('the signal releases the cursor between two fetches, and the next one reports it', async () => {
  const controller = new AbortController();
  const { cursor, rows } = slowRows(controller.signal);
  await rows.next();
  controller.abort();
  await settle();
  expect(cursor.isOpen).toBe(false);
  await expect(rows.next()).rejects.toMatchObject({ code: expect.stringMatching(/_ABORTED$/) });
  expect(await rows.next()).toMatchObject({ done: true });
});
