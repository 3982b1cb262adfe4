/** Components that implement only the members of the first release. */
import { toPromise } from '@cluster/core';
import { encode, ManualClock } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import { completeContext, completeLog, completeMembership } from '../../src/wiring/complete-components.ts';
import type { Committed, LogComponent } from '../../src/replication/ports.ts';
import { FakeLog, FakeMembership } from '../fakes.ts';

function minimalLog(full: FakeLog): LogComponent {
  return Object.freeze({
    propose: full.propose.bind(full),
    openSession: full.openSession.bind(full),
    sessionOwner: full.sessionOwner.bind(full),
    barrier: full.barrier.bind(full),
    status: full.status.bind(full),
    changeMembers: full.changeMembers.bind(full),
    onEvent: full.onEvent.bind(full),
    stop: full.stop.bind(full),
  });
}

it('a complete component is used as it is, so its calls cost nothing extra', () => {
  const log = new FakeLog();
  expect(completeLog(log)).toBe(log);
});

it('a Raft log without the newer members serves them through the older ones', async () => {
  const full = new FakeLog();
  const given = minimalLog(full);
  const log = completeLog(given);
  full.state = { ...full.state, appliedIndex: 9 };
  expect(log.position().appliedIndex).toBe(9);
  const options = { session: { clientId: 1, sequence: 1 }, timeoutMs: 1 };
  expect((await toPromise<Committed>((done) => log.submit(encode('a'), options, done))).index).toBe(1);
  expect(full.proposed).toEqual([{ text: 'a', session: options.session }]);
  await expect(log.backup({ folder: '.' })).rejects.toMatchObject({ code: 'MANAGER_BACKUP_FAILED' });
  expect(completeLog(given)).toBe(log);
});

it('a Raft log with every method still has its status completed', () => {
  const status = { leaderId: 'n1', staging: ['n4'] };
  const given = Object.assign(new FakeLog(), { state: status });
  Reflect.deleteProperty(given, 'isComplete');
  const log = completeLog(given);
  expect(log.status()).toMatchObject({ followers: [], isCutOff: false, staging: ['n4'], leaderId: 'n1' });
});

it('a context keeps the getters of a class, and gets the newer members', () => {
  class Given {
    readonly #id = 'n1';
    get nodeId(): string {
      return this.#id;
    }
  }
  const context = completeContext(Object.assign(new Given(), { clock: new ManualClock() }) as never);
  expect([context.nodeId, context.readinessHolds(), context.eventLoop.problem()]).toEqual(['n1', [], null]);
});

it('a class keeps its private fields and its own optional members', () => {
  const given = new FakeMembership();
  const membership = completeMembership(given);
  const seen: string[] = [];
  membership.onEvent(({ type }) => seen.push(type));
  given.tell({ type: 'Overflow', member: null });
  membership.probeNext('n2');
  expect([seen, given.probed, membership.heardMsAgo('n2')]).toEqual([['Overflow'], ['n2'], null]);
});
