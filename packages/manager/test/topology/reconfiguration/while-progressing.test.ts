import { expect, it } from 'vitest';
import { managerError } from '../../../src/base/errors.ts';
import { whileProgressing } from '../../../src/topology/reconfiguration/while-progressing.ts';

it.each([
  { when: 'there is no snapshot', reports: [], attempts: 1 },
  { when: 'the snapshot has ended an attempt ago', reports: ['10', '20', 'installing'], attempts: 5 },
  { when: 'the snapshot has stalled', reports: Array.from({ length: 50 }, () => '10'), attempts: 12 },
])('addNode() times out when $when', async ({ reports, attempts }) => {
  const timeout = managerError('MANAGER_CHANGE_UNFINISHED', 'The call timed out.');
  let made = 0;
  const attempt = () => (made++, Promise.reject(timeout));
  await expect(whileProgressing(attempt, async () => reports[made - 1] ?? '')).rejects.toBe(timeout);
  expect(made).toBe(attempts);
});

it('addNode() does not retry another error, even while a snapshot is in flight', async () => {
  const error = managerError('MANAGER_NOT_VOTER', 'This node is a gateway.');
  let made = 0;
  const attempt = () => (made++, Promise.reject(error));
  await expect(whileProgressing(attempt, async () => 'installing')).rejects.toBe(error);
  expect(made).toBe(1);
});
