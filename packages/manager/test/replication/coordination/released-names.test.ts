import { silentLogger } from '@cluster/core';
import { ManualClock } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import {
  Coordination,
  type Duty,
  lifeTimings,
  MemoryStore,
  slotRecord,
} from '../../../src/legacy/coordination.ts';
import type { PortableManager } from '../../../src/manager.ts';
import { RestartAgent } from '../../../src/legacy/restart.ts';
import { SessionEngine, sessionDuties } from '../../../src/legacy/sessions.ts';
import { FinishingDuty, formatTransactionId, parseTransactionId } from '../../../src/legacy/transactions.ts';

it('a program with a custom store still works with the names of the first release', async () => {
  const clock = new ManualClock();
  const scans: string[] = [];
  const duty: Duty = {
    step: 'load',
    scan: (office, done) => {
      scans.push(office.records.isKnown ? 'known' : 'unknown');
      done({ ok: true, value: { left: new Set() } });
    },
  };
  const node = new Coordination({
    nodeId: 'a',
    clock,
    wallClock: clock,
    tracer: undefined,
    logger: silentLogger,
    timings: lifeTimings(),
    randomId: () => 'id000001',
    coordinator: new MemoryStore().coordinator(),
    ask: () => undefined,
    replica: () => null,
    members: () => [],
    others: () => [],
    dataMembers: () => [],
    mayServe: () => true,
    onBug: (error) => {
      throw error;
    },
  });
  node.addDuty(duty);
  node.life.need({});
  await clock.advance(2000);
  expect([node.life.id, node.life.isHeld(), node.steward.isServing]).toEqual(['a.id000001', true, true]);
  expect(scans).toContain('known');
  node.stop();
});

it('sessions, transactions and restarts take the duties and options of 0.2', async () => {
  const clock = new ManualClock();
  const shared = {
    nodeId: 'a',
    clock,
    tracer: undefined,
    onBug: (error: unknown) => expect.unreachable(String(error)),
  };
  const node = new Coordination({
    ...shared,
    wallClock: clock,
    logger: silentLogger,
    timings: lifeTimings(),
    randomId: () => 'id000001',
    coordinator: new MemoryStore().coordinator(),
    ask: () => undefined,
    replica: () => null,
    members: () => [],
    others: () => [],
    dataMembers: () => [],
    mayServe: () => true,
  });
  const { coordinator, life, records } = node;
  for (const duty of sessionDuties({ clock, settleMs: 0, gatherMs: 0, slotCount: 4 })) node.addDuty(duty);
  node.addDuty(new FinishingDuty({ clock, records: coordinator, calls: { finish: () => undefined } }));
  const engine = new SessionEngine({
    ...shared,
    coordinator,
    life,
    records,
    slotCount: 4,
    channel: { call: () => undefined, copy: () => undefined },
    afterTurn: (run) => void clock.setTimer(0, run),
    limits: { ownMax: 10, bytesMax: 1e6, idleMs: 60_000, copySilenceMs: 100 },
    onMoved: () => undefined,
    onMigrated: () => undefined,
  });
  engine.serve(() => ({ handle: (request) => request }));
  const transactions = () => ({ count: 0, oldestMs: 0 });
  const agent = new RestartAgent({
    ...shared,
    life,
    records,
    groups: () => [],
    transactions,
    onProgress: () => undefined,
  });
  await clock.advance(3000);
  expect([...records.all(slotRecord).values()].map(({ value }) => value.owner)).toEqual(
    Array(4).fill('a.id000001'),
  );
  expect(agent.report().life).toBe('a.id000001');
  engine.stop();
  node.stop();
});

it('transaction IDs and timings have their fields under both names', () => {
  const id = formatTransactionId({ era: 1, life: 'n1.abc', number: 3 });
  expect(id).toBe(formatTransactionId({ era: 1, lease: 'n1.abc', number: 3 }));
  expect(parseTransactionId(id)?.life).toBe('n1.abc');
  expect(parseTransactionId(id)).toEqual({ era: 1, node: 'n1', lease: 'n1.abc', records: null, number: 3 });
  expect(lifeTimings(4000).beatMs).toBe(1000);
});

it('wrappers and test doubles written against an earlier release compile', async () => {
  const report = { status: 'healthy', ready: true, reasons: [], nodeId: 'a', checks: [] } as const;
  const double = (inner: PortableManager): Pick<PortableManager, 'query' | 'routeQuery' | 'healthCheck'> => ({
    query: (sql, options) => inner.query(sql, options),
    routeQuery: (sql, options) => inner.routeQuery(sql, { key: options?.key ?? '' }),
    healthCheck: async () => report,
  });
  expect(await double({} as PortableManager).healthCheck()).toBe(report);
});
