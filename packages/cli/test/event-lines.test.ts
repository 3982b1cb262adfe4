import type { ClusterEvent } from '@cluster/manager';
import { expect, it } from 'vitest';
import { EventLines } from '../src/node/event-lines.ts';

const member = (type: string, state: string, addr = '10.0.0.1:7946'): ClusterEvent =>
  ({ type, at: 0, node: { id: 'n1', state, addr } }) as ClusterEvent;
const roster = (voters: string[], learners: string[] = []): ClusterEvent => ({
  type: 'RosterChanged',
  at: 0,
  epoch: 1,
  voters,
  learners,
});

it('prints a member update or a voter list only if it tells something new', () => {
  const lines = new EventLines();
  const events = [
    member('Joined', 'Alive'),
    member('Updated', 'Alive'),
    roster(['n1']),
    roster(['n1'], ['n2']),
    roster(['n1', 'n2']),
    roster(['n2', 'n1']),
    member('Suspect', 'Suspect'),
    member('Updated', 'Alive'),
    member('Updated', 'Alive'),
    member('Updated', 'Alive', '10.0.0.2:7946'),
  ];
  expect(events.flatMap((event) => lines.of(event) ?? [])).toEqual([
    'n1 joined',
    'the voters are n1',
    'the voters are n1, n2',
    'n1 is suspected to have failed',
    'n1 is no longer suspected',
    'n1 has moved to 10.0.0.2:7946',
  ]);
});
