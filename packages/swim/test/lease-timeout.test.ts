/** `leaseTimeoutMs` of lease-majority, when gossip detects the lost members one after another. */
import { ManualClock } from '@cluster/sim/testing';
import { fixedRoster, LeaseLedger, QuorumEngine } from '@cluster/swim';
import { parseQuorumConfig } from '@cluster/swim/support';
import { expect, test } from 'vitest';

const names = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6', 'n7'];
const stabilityMs = 1000;

/** Runs n1. The other members renew their leases every second. */
async function started() {
  const clock = new ManualClock();
  const ledger = new LeaseLedger();
  const take = (node: string, without: readonly string[] = []) =>
    ledger.take({ node, boot: '1', without }, clock.nowMs(), clock.nowMs() - 5500);
  const dead = new Set<string>();
  const decisions: string[] = [];
  const coordinator = { isReachable: true };
  let notify: () => void;
  const engine = new QuorumEngine(
    parseQuorumConfig({ name: 'n1', strategy: 'lease-majority', stabilityMs }),
    {
      clock,
      boot: '1',
      roster: fixedRoster(names),
      membership: {
        members: () => names.map((name) => ({ name, state: dead.has(name) ? 'Dead' : 'Alive' })),
        onEvent: (listener) => {
          notify = listener;
          return () => undefined;
        },
      },
      lease: {
        take: ({ node, without }, done) => {
          if (coordinator.isReachable) done({ ok: true, value: take(node, without) });
        },
      },
      owner: {
        standDown: (reason) => void decisions.push(reason),
        takeOver: (taken) => void decisions.push(taken.join()),
      },
    },
  );
  const pass = async (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      for (const name of names.slice(1)) take(name);
      await clock.advance(1000);
    }
  };
  const lose = (name: string) => {
    dead.add(name);
    notify();
  };
  const regain = (name: string) => {
    dead.delete(name);
    notify();
  };
  engine.start();
  await pass(3);
  return { engine, coordinator, decisions, pass, lose, regain };
}

/** Each loss comes before the lease of the previous member has expired. It ends 13 s after the first request for the lease. */
async function loseThree({ engine, pass, lose }: Awaited<ReturnType<typeof started>>) {
  lose('n7');
  await pass(1);
  expect(engine.partition).toBe('rostered.acquiringLease');
  for (const name of ['n6', 'n5']) {
    await pass(4);
    lose(name);
  }
  await pass(5);
}

test('a majority that holds the lease waits for the members that it has lost last', async () => {
  const node = await started();
  await loseThree(node);
  await node.pass(2);
  expect([node.engine.partition, node.decisions]).toEqual(['rostered.surviving', ['n5,n6,n7']]);
});

test('further losses do not restart the timeout of a node without the lease', async () => {
  const node = await started();
  node.coordinator.isReachable = false;
  await node.pass(5);
  await loseThree(node);
  expect(node.decisions).toEqual(['no_lease']);
});

test('flapping members do not postpone the timeout forever', async () => {
  const { decisions, pass, lose, regain } = await started();
  lose('n6');
  for (let swap = 0; swap < 6; swap++) {
    const [back, lost] = swap % 2 === 0 ? (['n6', 'n5'] as const) : (['n5', 'n6'] as const);
    await pass(3);
    lose(lost);
    await pass(1);
    regain(back);
  }
  expect(decisions).toEqual(['no_lease']);
});
