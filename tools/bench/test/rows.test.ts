import { describe, expect, it } from 'vitest';
import {
  failoverRows,
  type FailoverTime,
  loadExpectations,
  loadRows,
  type RaftSamples,
} from '../src/raft/rows.ts';

const result = (perSecond: number) => ({
  perSecond,
  p50Ms: 1,
  p99Ms: 2,
  failed: 0,
  operations: 10,
  cpuUs: 50,
});

describe('the rows of bench raft', () => {
  it('compare puts with the bare loop and etcd, and reads with etcd only', () => {
    const samples: RaftSamples = new Map([
      ['ours put 8', [result(100), result(300), result(200)]],
      ['bare put 8', [result(200), result(600), result(400)]],
      ['etcd put 8', [result(50), result(50), result(50)]],
      ['ours put first', [result(30)]],
      ['bare put first', [result(60)]],
      ['ours read 8', [result(10)]],
      ['etcd read 8', [result(20)]],
    ]);
    const rows = loadRows(samples, [8], 'new servers', 'bare');
    expect(rows.map((row) => row.case)).toEqual([
      'puts, 8 clients',
      'puts, 8 clients, p50',
      'puts, 8 clients, p99',
      'puts, 8 clients, CPU of all servers',
      'puts, new servers',
      'linearizable reads, 8 clients',
      'linearizable reads, 8 clients, p50',
      'linearizable reads, 8 clients, p99',
      'linearizable reads, 8 clients, CPU of all servers',
    ]);
    expect(rows[0]).toMatchObject({ ours: 200, limit: 400, ratioToLimit: 0.5, peers: { etcd: 50 } });
    expect(rows[0]?.peerRatios).toEqual({ etcd: { median: 4, interval: [3, 5] } });
    expect(rows[4]).toMatchObject({ ours: 30, limit: 60, ratioToLimit: 0.5 });
    expect(rows[5]).toMatchObject({ ours: 10, limit: null, ratioToLimit: null, peers: { etcd: 20 } });
  });

  it('keep the reads at a follower apart from those at the leader, for each store', () => {
    const samples: RaftSamples = new Map([
      ['ours read 1', [result(900)]],
      ['ours follower-read 1', [result(600)]],
      ['leveldb follower-read 1', [result(300)]],
      ['etcd read 1', [result(500)]],
      ['etcd follower-read 1', [result(200)]],
    ]);
    const rates = loadRows(samples, [1], 'new servers', 'bare').filter(({ unit }) => unit === 'reads/s');
    expect(rates.map((row) => [row.case, row.ours, row.peers['etcd']])).toEqual([
      ['linearizable reads, 1 client', 900, 500],
      ['linearizable reads at a follower, 1 client', 600, 200],
      ['LevelDB, linearizable reads at a follower, 1 client', 300, 200],
    ]);
  });

  it('compare puts and reads with those of another checkout, in pairs', () => {
    const samples: RaftSamples = new Map(
      ['put 1', 'read 1', 'first'].flatMap((load) => [
        [`ours ${load}`, [result(90), result(300), result(200)]],
        [`before ${load}`, [result(100), result(200), result(200)]],
      ]),
    );
    const [puts, ...others] = loadRows(samples, [1], 'new servers', 'before');
    expect(puts).toMatchObject({ ours: 200, limit: 200, ratioToLimit: 1, peers: {} });
    // With three runs, the median's confidence interval is their whole range.
    expect(puts?.ratioInterval).toEqual([0.9, 1.5]);
    expect(others.every(({ ratioToLimit }) => ratioToLimit !== null)).toBe(true);
  });

  it('expect our implementation to reject no request in any round, but not the other contenders', () => {
    const refused = { ...result(100), failed: 1 };
    const held = (samples: RaftSamples): boolean[] => loadExpectations(samples).map((one) => one.held);
    expect(
      held(
        new Map([
          ['ours put 8', [result(100)]],
          ['etcd put 8', [refused]],
        ]),
      ),
    ).toEqual([true]);
    expect(held(new Map([['ours read 8', [result(100), refused]]]))).toEqual([false]);
  });

  it('without etcd have no peers', () => {
    const samples: RaftSamples = new Map([
      ['ours put 1', [result(1)]],
      ['bare put 1', [result(1)]],
      ['ours put first', [result(1)]],
      ['ours read 1', [result(1)]],
    ]);
    expect(
      loadRows(samples, [1], 'new servers', 'bare').every(({ peers }) => Object.keys(peers).length === 0),
    ).toBe(true);
  });

  it('report the median and the slowest failover of each database, and nothing if there was no failover', () => {
    const times = (store: FailoverTime['store'], isShard: boolean, ...all: number[]): FailoverTime[] =>
      all.map((ms) => ({ store, loss: 'frozen', isShard, ms }));
    const rows = failoverRows([
      ...times('ours', false, 300, 100, 200),
      ...times('before', false, 2000),
      ...times('etcd', false, 400, 500, 600),
      ...times('ours', true, 50),
    ]);
    expect(rows).toMatchObject([
      {
        case: 'main leader frozen, acknowledged write, median of 3',
        ours: 200,
        limit: 2000,
        peers: { etcd: 500 },
      },
      { ours: 300, peers: { etcd: 600 } },
      { case: 'shard leader frozen, acknowledged write, median of 1', ours: 50, limit: null },
      { ours: 50 },
    ]);
    expect(failoverRows([])).toEqual([]);
  });
});
