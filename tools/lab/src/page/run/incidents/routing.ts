/** Why requests went where they did. */
import { brief } from '../brief.ts';
import { grouped } from '../labels.ts';
import type { RunLog } from '../run-log.ts';
import { pickOf } from '../titles.ts';
import type { Evidence } from './evidence.ts';
import { type Finding, type Incident, instant, severities } from './incident.ts';

/** The last pick for each endpoint and reason, the rarest reason first. */
export function routesOf(log: RunLog): readonly Finding[] {
  const routes = new Map<string, { readonly index: number; readonly count: number }>();
  for (const [index, step] of log.steps.entries()) {
    const pick = pickOf(step);
    if (pick === undefined) continue;
    const route = `${step.node} → ${pick.endpoint}: ${pick.because}`;
    routes.set(route, { index, count: (routes.get(route)?.count ?? 0) + 1 });
  }
  return [...routes]
    .toSorted(([, a], [, b]) => a.count - b.count)
    .map(([route, { index, count }]) => ({
      index,
      text: `${route} [${grouped(count)} ${count === 1 ? 'request' : 'requests'}]`,
    }));
}

/** Sessions that left their endpoint, each with the ejection that made them. */
export function sessionMoves({ rare }: Evidence): readonly Incident[] {
  const moves = new Map<string, Incident>();
  for (const { what, subject, index, step, atMs } of rare) {
    const pick = what === 'session moved' ? pickOf(step) : undefined;
    if (pick === undefined) continue;
    const change = rare.findLast(
      (one) =>
        (one.what === 'endpoint ejected' || one.what === 'endpoint restored') &&
        one.index < index &&
        one.step.node === step.node &&
        one.subject === subject,
    );
    const ejection = change?.what === 'endpoint ejected' ? change : undefined;
    const text = `${step.node} sent a request to ${pick.endpoint}: ${pick.because}`;
    const cause = ejection && {
      kind: 'recorded' as const,
      index: ejection.index,
      text: brief(`${subject} was ejected: ${ejection.reason}`, 300),
    };
    const key = `${ejection?.index} ${text}`;
    if (!moves.has(key))
      moves.set(key, {
        kind: 'routing',
        nodes: [step.node],
        ...instant(atMs),
        index,
        text,
        severity: severities.serious,
        cause,
      });
  }
  return [...moves.values()];
}
