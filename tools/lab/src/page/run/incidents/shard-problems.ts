/** The periods in which nodes have reported a problem of placed shards, from their `SHARDS` steps. */
import { brief } from '../brief.ts';
import { duration } from '../times.ts';
import type { Evidence } from './evidence.ts';
import { type Incident, listed, overlap, type Period, severities, shardKinds, spanOf } from './incident.ts';

interface Report extends Period {
  readonly kind: (typeof shardKinds)[number];
  readonly index: number;
  readonly node: string;
  readonly shards: readonly string[];
  readonly hosts: readonly string[];
  readonly detail: string;
}

const namesIn = (value: unknown): readonly string[] =>
  Array.isArray(value) ? value.map((name) => brief(name)) : [];

function describe(reports: readonly Report[], howLong: string): string {
  const { detail, kind, node } = reports.at(-1) as Report;
  const names = [...new Set(reports.flatMap(({ shards }) => shards))];
  const shards = listed(names.map((name) => (name === 'main' ? 'the main group' : name)));
  const hosts = [...new Set(reports.flatMap((one) => one.hosts))];
  const without = hosts.length === 0 ? '' : ` without ${listed(hosts)}`;
  switch (kind) {
    case 'noQuorum':
      return `${shards} had no quorum${without} for ${howLong}`;
    case 'missingReplica':
      return `${shards} lacked a replica${hosts.length === 0 ? '' : ` on ${listed(hosts)}`} for ${howLong}`;
    case 'stuckMove':
      return `${shards} could not move for ${howLong}: ${detail}`;
    case 'hot':
      return `${shards} ${names.length === 1 ? 'was' : 'were'} hot for ${howLong}: ${detail} on ${node}`;
  }
}

/** One incident for the nodes that have reported the same problem at the same time. */
export function shardIncidents(evidence: Evidence): readonly Incident[] {
  const { log } = evidence;
  const groups: [Report, ...Report[]][] = [];
  for (const index of log.happenings) {
    const { node = '', input } = log.steps[index] ?? {};
    const { type, problem, ...fields } = input as Readonly<Record<string, unknown>>;
    const kind = shardKinds.find((one) => one === problem);
    if (type !== 'SHARDS' || kind === undefined) continue;
    const toMs = log.timeAt(index);
    const report = {
      kind,
      index,
      node,
      fromMs: Math.max(0, toMs - (Number(fields['durationMs']) || 0)),
      toMs,
      shards: namesIn(fields['shards']),
      hosts: namesIn(fields['hosts']),
      detail: brief(fields['detail'], 300),
    };
    const group = groups.findLast((all) => all[0].kind === kind && overlap(all.at(-1) as Report, report));
    if (group === undefined) groups.push([report]);
    else group.push(report);
  }
  return groups.map((group) => {
    const [{ hosts, index, kind, node }] = group;
    const span = spanOf(group);
    // A missing replica outranks the move that would replace it, which alone knows the obstacle.
    const stuck =
      kind === 'missingReplica'
        ? groups.findLast((all) => all[0].kind === 'stuckMove' && overlap(spanOf(all), span))
        : undefined;
    const obstacle = stuck === undefined ? '' : `, and could not move: ${stuck.at(-1)?.detail}`;
    const causes = hosts.map((host) =>
      evidence.explain({ node: host, observer: node, core: 'transport', index }),
    );
    return {
      ...span,
      kind,
      nodes: hosts.length > 0 ? hosts : [node],
      index,
      text: describe(group, `at least ${duration(span.toMs - span.fromMs)}`) + obstacle,
      severity:
        kind === 'hot' && !evidence.slow.some((slow) => overlap(slow, span))
          ? severities.warning
          : severities.serious,
      cause: stuck !== undefined ? undefined : causes.find((cause) => cause.kind !== 'unknown'),
    };
  });
}
