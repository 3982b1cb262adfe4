import { settle } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import { FairScheduler } from '../../../src/network/messaging/fair-scheduler.ts';

it('clients are scheduled fairly when one has more messages than one event loop iteration should handle', async () => {
  let nowMs = 0;
  const later: (() => void)[] = [];
  const turns = new FairScheduler({ nowMs: () => nowMs }, (run) => void later.push(run));
  const handled: string[] = [];
  // Each message takes 4 ms.
  const receive = (client: string): void => {
    const handle = (): void => {
      handled.push(client);
      nowMs += 4;
    };
    const turn = turns.next(client);
    if (turn === null) handle();
    else void turn.then(handle);
  };
  for (let message = 0; message < 6; message++) receive('greedy');
  receive('other');
  expect(handled).toEqual(['greedy', 'greedy', 'greedy']);

  later.shift()?.();
  await settle();
  expect(handled.slice(3)).toEqual(['greedy', 'other', 'greedy']);
  receive('other');
  expect(handled).toHaveLength(6);

  later.shift()?.();
  await settle();
  expect(handled.slice(6)).toEqual(['greedy', 'other']);
  expect(later).toHaveLength(1);
});
