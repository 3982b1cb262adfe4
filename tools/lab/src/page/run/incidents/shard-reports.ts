/**
 * The periods in which nodes have seen a problem of Raft groups. Each is only the view of its nodes. The connections of a voter show a lost
 * quorum in any cluster. The `SHARDS` steps add what a node knows of placed shards that it does not host.
 */
import { brief } from '../brief.ts';
import { mainGroup } from '../groups.ts';
import type { Evidence } from './evidence.ts';
import { overlap, type Period, spanOf } from './incident.ts';

const problems = ['noQuorum', 'missingReplica', 'stuckMove', 'hot'] as const;

/** A node samples its shards this often. */
export const sampledEveryMs = 5000;

/** One step. The period of a sample reaches back to the one before it, if that had the same subject. */
export interface Report extends Period {
  readonly index: number;
  readonly node: string;
  readonly shards: readonly string[];
  readonly hosts: readonly string[];
  readonly detail: string;
  /** Whether it provably lasts until the traces end. */
  readonly isOpen?: boolean;
}

/** The uninterrupted reports about one subject: a host for a missing replica, and otherwise a shard. */
export interface ReportedProblem extends Period {
  readonly problem: (typeof problems)[number];
  /** Empty if a replica is missing because there is no host for it. */
  readonly subject: string;
  readonly reports: readonly Report[];
}

const namesIn = (value: unknown): readonly string[] =>
  Array.isArray(value) ? value.map((name) => brief(name)) : [];

/** The Raft core of a shard, or of `main`. */
export const coreOf = (shard: string): string =>
  shard === 'main' ? mainGroup : shard.replace(/^shard-/, 'raft:');
const shardOf = (core: string): string => (core === mainGroup ? 'main' : core.replace(/^raft:/, 'shard-'));

export function reportedProblems(evidence: Evidence): readonly ReportedProblem[] {
  const { log } = evidence;
  const bySubject = new Map<string, Pick<ReportedProblem, 'problem' | 'subject'> & { reports: Report[] }>();
  const add = (problem: ReportedProblem['problem'], subject: string, report: Report): void => {
    const key = `${problem}\n${subject}`;
    const known = bySubject.get(key) ?? { problem, subject, reports: [] };
    bySubject.set(key, known);
    known.reports.push(report);
  };
  for (const { core, disconnections, ...isolation } of evidence.leaders.isolations)
    add('noQuorum', shardOf(core), {
      ...isolation,
      index: Math.max(...disconnections.map(({ dials }) => dials[0] as number)),
      shards: [shardOf(core)],
      hosts: disconnections.map(({ node }) => node),
      detail: '',
      isOpen:
        disconnections.every(({ isOpen }) => isOpen) && evidence.isAtEnd(isolation.node, isolation.toMs, 0),
    });
  /** By node and problem. */
  const latest = new Map<string, { readonly atMs: number; readonly subjects: readonly string[] }>();
  for (const index of log.happenings) {
    const { node = '', input } = log.steps[index] ?? {};
    const fields = input as Readonly<Record<string, unknown>>;
    const problem = problems.find((one) => one === fields['problem']);
    if (fields['type'] !== 'SHARDS' || problem === undefined) continue;
    const [shards, hosts, toMs] = [namesIn(fields['shards']), namesIn(fields['hosts']), log.timeAt(index)];
    const subjects = problem !== 'missingReplica' ? shards : hosts.length > 0 ? hosts : [''];
    // The duration is that of the problem, whichever shards have had it.
    const sinceMs = Math.max(0, toMs - (Number(fields['durationMs']) || 0));
    const before = latest.get(`${node}\n${problem}`);
    latest.set(`${node}\n${problem}`, { atMs: toMs, subjects });
    for (const subject of subjects) {
      const isFirst = before === undefined || before.atMs < sinceMs;
      const fromMs = isFirst ? sinceMs : before.subjects.includes(subject) ? before.atMs : toMs;
      add(problem, subject, {
        index,
        node,
        fromMs,
        toMs,
        shards,
        hosts,
        detail: brief(fields['detail'], 300),
      });
    }
  }
  return [...bySubject.values()].flatMap(({ reports, ...about }) => {
    const runs: (Period & { readonly reports: Report[] })[] = [];
    for (const report of reports.toSorted((a, b) => a.fromMs - b.fromMs)) {
      const run = runs.at(-1);
      if (run !== undefined && overlap(run, report))
        Object.assign(run, spanOf([run, report])).reports.push(report);
      else runs.push({ ...spanOf([report]), reports: [report] });
    }
    return runs.filter(({ fromMs, toMs }) => toMs > fromMs).map((run) => ({ ...about, ...run }));
  });
}
