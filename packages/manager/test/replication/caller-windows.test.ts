import { type Priority, Ticket } from '@cluster/core/support';
import { ManualClock } from '@cluster/sim/testing';
import { expect, test } from 'vitest';
import { Deadline } from '../../src/base/deadline.ts';
import { CallerWindows } from '../../src/replication/proposals/caller-windows.ts';

/** One client session, whose writes run until `end` is called. */
function session() {
  const clock = new ManualClock();
  const windows = new CallerWindows();
  const started: number[] = [];
  const ends = new Map<number, () => void>();
  const write = (sequence: number, priority: Priority, signal?: AbortSignal): Promise<void> =>
    windows.run(
      { clientId: 1, sequence },
      new Deadline(clock, 1000, new Ticket(clock, priority, signal)),
      () => {
        started.push(sequence);
        return new Promise<void>((resolve) => ends.set(sequence, resolve));
      },
    );
  return { started, write, end: (sequence: number) => ends.get(sequence)?.() };
}

const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test('a new write does not overtake one of its priority whose wait has just ended', async () => {
  const { end, started, write } = session();
  void write(1, 'Low');
  void write(300, 'High');
  end(1);
  const later = Array.from({ length: 30 }, (_, at) => 400 + at);
  for (const sequence of later) {
    await Promise.resolve();
    void write(sequence, 'High');
  }
  await nextTurn();
  expect(started).toEqual([1, 300, ...later]);
});

test('a write waits for one of its own priority whose retry it would push out of the window', async () => {
  const { end, started, write } = session();
  for (const sequence of [1, 2, 256, 257, 258]) void write(sequence, 'Normal');
  await nextTurn();
  expect(started).toEqual([1, 2, 256]);
  end(1);
  await nextTurn();
  expect(started).toEqual([1, 2, 256, 257]);
});

test('waiting writes keep their order when the writes that they wait for end out of order', async () => {
  const { end, started, write } = session();
  void write(1, 'Low');
  void write(2, 'Normal');
  void write(257, 'High');
  void write(258, 'High');
  end(2);
  end(1);
  await nextTurn();
  expect(started).toEqual([1, 2, 257, 258]);
});

test('an aborted write does not delay those behind it, nor let them start early', async () => {
  const { end, started, write } = session();
  const controller = new AbortController();
  void write(1, 'Low');
  void write(300, 'High');
  const aborted = write(301, 'High', controller.signal);
  void write(302, 'High');
  controller.abort();
  await expect(aborted).rejects.toMatchObject({ retry: 'safe' });
  await nextTurn();
  expect(started).toEqual([1]);
  end(1);
  await nextTurn();
  expect(started).toEqual([1, 300, 302]);
});

test('a retry does not wait behind a higher sequence number, which may be waiting for it', async () => {
  const { started, write } = session();
  void write(1, 'High');
  void write(300, 'Low');
  void write(600, 'High');
  void write(2, 'High');
  await nextTurn();
  expect(started).toEqual([1, 2]);
});
