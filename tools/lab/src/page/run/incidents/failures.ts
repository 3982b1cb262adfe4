/**
 * Groups failures, suspicions and ejections into incidents. One fault shows in many steps: each retry fails, both sides of a connection
 * report it, and every failure detector notices a dead node.
 */
import { brief } from '../brief.ts';
import { grouped } from '../labels.ts';
import { addressText } from '../member-names.ts';
import { packetOf } from '../message-kind.ts';
import { dayAndTime } from '../times.ts';
import { titleOf } from '../titles.ts';
import { type Evidence, isNoResponse, type Rare, reasonOf } from './evidence.ts';
import { type Cause, type Incident, severities, unknownCause } from './incident.ts';
import { isHearsay } from './outages.ts';

/** After a longer pause, the same failure is another incident. */
const episodeMs = 60_000;
/** The same for verdicts, which follow each other closely while a node is absent. */
const verdictEpisodeMs = 10_000;
/** The two sides of a connection, and the log line, report a failure within this time. */
const echoMs = 2000;

/** A step is compared with this many of an episode's latest. */
const comparedMax = 20;

type Fields = Readonly<Record<string, unknown>>;
type Episode = [first: Rare, ...later: Rare[]];

const isLogged = ({ what }: Rare): boolean => what === 'logged';
/** Whether it is a manager's own record of a failure, which always has the reason. */
const isRecord = ({ step }: Rare): boolean => step.input.type === 'FAILURE';
const isTrouble = ({ kind, what }: Rare): boolean =>
  ['failure', 'suspicion', 'ejection'].includes(kind) && what !== 'session moved';

/** Whether it only says that a peer did not respond. The cause then lies with that peer, or with the network. */
const isVerdict = (rare: Rare): boolean =>
  !isRecord(rare) && (rare.kind !== 'failure' || (rare.subject !== undefined && isNoResponse(rare.code)));

/** The failures that follow when a node does not hear from a majority. */
const isolationFailures = new Set(['lock lost', 'node lease lapsed', 'quorum lost']);
/** A lease outlasts a shorter silence. */
const leaseMsMin = 2000;

/** These are often false alarms. */
const mildVerdicts = new Set([
  'probe failed',
  'member suspected',
  'suspicion refuted',
  'path degraded',
  'connection lost',
  'connection failed',
  'push/pull failed',
  'logged',
]);

/** A member refutes a suspicion of itself. */
const subjectOf = ({ what, subject, step }: Rare): string | undefined =>
  what === 'suspicion refuted' ? step.node : subject;

/** Verdicts are grouped by their subject, and other failures by their code. */
function nameOf(evidence: Evidence, rare: Rare): string {
  const { step, index, what, code, reason } = rare;
  const node = subjectOf(rare);
  if (isRecord(rare)) return `${step.node} ${what} ${code} ${what === 'call rejected' ? '' : reason}`;
  // Those from before and after the end of a node have different causes.
  if (isVerdict(rare) && node !== undefined)
    return `about ${node} ${evidence.endOf({ node, core: step.core, index })?.index}`;
  // A log line may begin with the name of the failure that it reports.
  return (
    rare.code ??
    (isLogged(rare) ? brief((rare.step.input as Fields)['message']).replace(/:.*/, '') : rare.what)
  );
}

function continues(episode: Episode, rare: Rare): boolean {
  return episode.slice(-comparedMax).some((earlier) => {
    const pauseMs = rare.atMs - earlier.atMs;
    if (subjectOf(earlier) === subjectOf(rare))
      return pauseMs <= (isVerdict(rare) ? verdictEpisodeMs : episodeMs) || (rare.step.repeats ?? 0) > 0;
    return pauseMs <= echoMs && (earlier.step.node !== rare.step.node || isLogged(earlier) || isLogged(rare));
  });
}

export function failureIncidents(evidence: Evidence): readonly Incident[] {
  const troubles = evidence.rare.filter(isTrouble);
  const reported = new Set(troubles.filter((rare) => !isLogged(rare)).map(({ index }) => index));
  const recorded = new Set(troubles.filter(isRecord).map(({ index }) => evidence.log.causeOf(index)));
  const byName = new Map<string, Episode[]>();
  for (const rare of troubles) {
    // A log line that only repeats the step during which it was written.
    if (isLogged(rare) && reported.has(evidence.log.causeOf(rare.index))) continue;
    if (!isRecord(rare) && recorded.has(rare.index)) continue;
    const name = nameOf(evidence, rare);
    const episodes = byName.get(name) ?? [];
    byName.set(name, episodes);
    const episode = episodes.findLast((one) => continues(one, rare));
    if (episode === undefined) episodes.push([rare]);
    else episode.push(rare);
  }
  return [...byName.values()]
    .flat()
    .map((episode) =>
      (isVerdict(episode[0]) && subjectOf(episode[0]) !== undefined ? verdict : failure)(evidence, episode),
    );
}

const listed = (items: readonly string[]): string => {
  const all = [...new Set(items)];
  return all.length > 4 ? `${all.slice(0, 3).join(', ')} and ${all.length - 3} more` : all.join(', ');
};

function reportOf(rare: Rare, reason = reasonOf(rare), episode: readonly Rare[] = [rare]): string {
  const { step, what } = rare;
  // A record may also name what failed, such as a lock.
  const names = episode.flatMap((one) => [one.subject, (one.step.input as Fields)['subject']]);
  const subject =
    listed(names.filter((name) => typeof name === 'string').map((name) => brief(name))) || undefined;
  const logged = (step.input as Fields)['level'] === 'error' ? 'error' : 'warning';
  // A bare "change failed" does not tell whose it was.
  const action = isLogged(rare)
    ? logged
    : subject === undefined && reason === ''
      ? `${step.core}: ${what}`
      : what;
  return `${step.node}: ${action}${subject === undefined ? '' : ` (${subject})`}${reason === '' ? '' : `: ${reason}`}`;
}

function failure(evidence: Evidence, episode: Episode): Incident {
  const first = episode.find((rare) => !isLogged(rare)) ?? episode[0];
  const { index, step, what } = first;
  // The other side of a connection may know more.
  const other = episode.find(
    (rare) => !isLogged(rare) && rare.step.node !== step.node && /^(swim|transport)$/.test(rare.step.core),
  );
  const group = evidence.log.groups.labelOf(step.core);
  const times = episode.reduce(
    (sum, rare) => sum + (isLogged(rare) === isLogged(first) ? 1 + (rare.step.repeats ?? 0) : 0),
    0,
  );
  const until = dayAndTime(evidence.log, (episode.at(-1) ?? first).atMs);
  const nodes = listed(episode.map((rare) => rare.step.node));
  const reason = [first, ...episode.filter(isLogged)].map(reasonOf).find((text) => text !== '') ?? '';
  // The manager's machines retry what has failed without a reason.
  const isRoutine =
    what === 'call rejected' ||
    (isLogged(first) && (step.input as Fields)['level'] !== 'error') ||
    (what.endsWith(' failed') && reason === '');
  const repeats =
    times <= (other === undefined ? 1 : 2) ? '' : ` [${grouped(times)} times on ${nodes}, until ${until}]`;
  return {
    index,
    text: `${reportOf(first, reason, isRecord(first) ? episode : [first])}${group === undefined ? '' : ` (Raft group: ${group})`}${other === undefined || reasonOf(other) === reason ? '' : `; ${reportOf(other)}`}${repeats}`,
    severity: isRoutine ? severities.warning : severities.serious,
    cause: causeOf(evidence, first) ?? (reason === '' ? unknownCause(index) : undefined),
  };
}

/** What lies behind the reason that a failure gives. The step before it is only its trigger, such as the one that set a timer. */
function causeOf(evidence: Evidence, rare: Rare): Cause | undefined {
  const { what, subject, index, step } = rare;
  const absence = { observer: step.node, core: step.core, index, silentMs: leaseMsMin };
  if (isolationFailures.has(what)) return evidence.explainIsolation(absence);
  if (subject === undefined) return undefined;
  if (what === 'node lease revoked') return evidence.explain({ ...absence, node: subject });
  if (what !== 'rolling restart halted') return rivalsIn(rare);
  // A shutdown is part of the restart.
  const end = evidence.endOf({ ...absence, node: subject });
  return end?.kind === 'recorded' ? end : undefined;
}

/** The two addresses that claim one member name. */
function rivalsIn({ index, step, subject }: Rare): Cause | undefined {
  const conflict = (step.effects as readonly Fields[]).find(({ notice }) => notice === 'Conflict');
  const claim = packetOf(step.input).find(({ type, node }) => type === 'alive' && node === subject);
  if (conflict === undefined || claim === undefined) return undefined;
  const known = addressText((conflict['member'] as Fields)['address']);
  return {
    kind: 'recorded',
    index,
    text: brief(`${subject} is at ${known}, and ${addressText(claim['address'])} claims the same name`, 300),
  };
}

function verdict(evidence: Evidence, episode: Episode): Incident {
  const serious = episode.find(({ what }) => !mildVerdicts.has(what));
  const { index } = serious ?? episode[0];
  const subject = subjectOf(episode[0]) ?? '';
  const witnesses = episode.filter(({ step }) => !isHearsay(step));
  const witness = witnesses.find(({ what }) => !mildVerdicts.has(what)) ?? witnesses[0];
  const seriousFirst = [...episode.filter(({ what }) => !mildVerdicts.has(what)), ...episode];
  const whats = listed(seriousFirst.map(({ what }) => (what === 'logged' ? 'warning logged' : what)));
  return {
    index,
    text: `${brief(subject)}: ${whats} (on ${listed(episode.map((rare) => rare.step.node))})`,
    severity: serious === undefined ? severities.warning : severities.serious,
    cause: witness === undefined ? unknownCause(index) : whyJudged(evidence, witness, subject),
  };
}

function whyJudged(evidence: Evidence, rare: Rare, node: string): Cause {
  const { index, step } = rare;
  const cause = evidence.explain({ node, observer: step.node, core: step.core, index });
  if (cause.kind !== 'unknown') return cause;
  const reason = reasonOf(rare);
  if (step.core !== 'balancer' && step.core !== 'health')
    return { ...cause, text: [reason, cause.text].filter(Boolean).join('; ') };
  // These two record the errors or measurements on which they act.
  const { event } = step.machines.find(({ from, to }) => from !== to) ?? {};
  const figures = Object.entries(event ?? {}).filter(([, value]) => typeof value === 'number');
  if (reason === '' && figures.length === 0) return cause;
  const text = reason || `${titleOf(evidence.log, index)} (${brief(Object.fromEntries(figures), 120)})`;
  return { kind: 'recorded', index, text };
}
