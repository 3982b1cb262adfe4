/**
 * Groups failures, suspicions and ejections into incidents. One fault shows in many steps: each retry fails, both sides of a connection
 * report it, and every failure detector notices a dead node.
 */
import { brief } from '../brief.ts';
import { grouped } from '../labels.ts';
import { addressText } from '../member-names.ts';
import { packetOf } from '../message-kind.ts';
import { dayAndTime } from '../times.ts';
import { type Evidence, type Rare, reasonOf } from './evidence.ts';
import { type Finding, type Incident, severities } from './incident.ts';

/** After a longer pause, the same failure is another incident. */
const episodeMs = 60_000;
/** The two sides of a connection, and the log line, report a failure within this time. */
const echoMs = 2000;

/** A step is compared with this many of an episode's latest. */
const comparedMax = 20;

type Fields = Readonly<Record<string, unknown>>;
type Episode = [first: Rare, ...later: Rare[]];

const isLogged = ({ what }: Rare): boolean => what === 'logged';
const isTrouble = ({ kind, what }: Rare): boolean =>
  ['failure', 'suspicion', 'ejection'].includes(kind) && what !== 'session moved';

/** Whether it only says that a peer did not respond. The cause then lies with that peer, or with the network. */
const isVerdict = ({ kind, subject, code = '' }: Rare): boolean =>
  kind !== 'failure' ||
  (subject !== undefined &&
    /UNREACHABLE|CONNECT_FAILED|SILENT|TIMEOUT|^NET_|CLOSED|CONNECTION_LOST/.test(code));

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

/** A verdict without a subject is about the node itself, such as the lapse of its lease. */
const subjectOf = (rare: Rare): string | undefined =>
  rare.subject ?? (isVerdict(rare) ? rare.step.node : undefined);

/** Verdicts are grouped by their subject, and other failures by their code. */
function nameOf(rare: Rare): string {
  if (isVerdict(rare)) return `about ${subjectOf(rare)}`;
  // A log line may begin with the name of the failure that it reports.
  return (
    rare.code ??
    (isLogged(rare) ? brief((rare.step.input as Fields)['message']).replace(/:.*/, '') : rare.what)
  );
}

function continues(episode: Episode, rare: Rare): boolean {
  return episode.slice(-comparedMax).some((earlier) => {
    const pauseMs = rare.atMs - earlier.atMs;
    if (subjectOf(earlier) === subjectOf(rare)) return pauseMs <= episodeMs || (rare.step.repeats ?? 0) > 0;
    return pauseMs <= echoMs && (earlier.step.node !== rare.step.node || isLogged(earlier) || isLogged(rare));
  });
}

export function failureIncidents(evidence: Evidence): readonly Incident[] {
  const troubles = evidence.rare.filter(isTrouble);
  const reported = new Set(troubles.filter((rare) => !isLogged(rare)).map(({ index }) => index));
  const byName = new Map<string, Episode[]>();
  for (const rare of troubles) {
    // A log line that only repeats the step during which it was written.
    if (isLogged(rare) && reported.has(evidence.log.causeOf(rare.index))) continue;
    const episodes = byName.get(nameOf(rare)) ?? [];
    byName.set(nameOf(rare), episodes);
    const episode = episodes.findLast((one) => continues(one, rare));
    if (episode === undefined) episodes.push([rare]);
    else episode.push(rare);
  }
  return [...byName.values()]
    .flat()
    .map((episode) => (isVerdict(episode[0]) ? verdict : failure)(evidence, episode));
}

const listed = (items: readonly string[]): string => {
  const all = [...new Set(items)];
  return all.length > 4 ? `${all.slice(0, 3).join(', ')} and ${all.length - 3} more` : all.join(', ');
};

function reportOf(rare: Rare, reason = reasonOf(rare)): string {
  const { step, what, subject } = rare;
  const logged = (step.input as Fields)['level'] === 'error' ? 'error' : 'warning';
  // A bare "change failed" does not tell whose it was.
  const action = isLogged(rare)
    ? logged
    : subject === undefined && reason === ''
      ? `${step.core}: ${what}`
      : what;
  return `${step.node}: ${action}${subject === undefined ? '' : ` (${brief(subject)})`}${reason === '' ? '' : `: ${reason}`}`;
}

function failure(evidence: Evidence, episode: Episode): Incident {
  const first = episode.find((rare) => !isLogged(rare)) ?? episode[0];
  const { index, step, what } = first;
  // The other side of a connection.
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
    (isLogged(first) && (step.input as Fields)['level'] !== 'error') ||
    (what.endsWith(' failed') && reason === '');
  const repeats =
    times <= (other === undefined ? 1 : 2) ? '' : ` [${grouped(times)} times on ${nodes}, until ${until}]`;
  return {
    index,
    text: `${reportOf(first, reason)}${group === undefined ? '' : ` (Raft group: ${group})`}${repeats}`,
    kind: nameOf(first),
    severity: isRoutine ? severities.warning : severities.serious,
    cause:
      rivalsIn(first) ?? (other && { index: other.index, text: reportOf(other) }) ?? evidence.causeOf(index),
  };
}

/** The two addresses that claim one member name. */
function rivalsIn({ index, step, subject }: Rare): Finding | undefined {
  const conflict = (step.effects as readonly Fields[]).find(({ notice }) => notice === 'Conflict');
  const claim = packetOf(step.input).find(({ type, node }) => type === 'alive' && node === subject);
  if (conflict === undefined || claim === undefined) return undefined;
  const known = addressText((conflict['member'] as Fields)['address']);
  return {
    index,
    text: brief(`${subject} is at ${known}, and ${addressText(claim['address'])} claims the same name`, 300),
  };
}

function verdict(evidence: Evidence, episode: Episode): Incident {
  const serious = episode.find(({ what }) => !mildVerdicts.has(what));
  const { index, step } = serious ?? episode[0];
  const subject = subjectOf(episode[0]) ?? '';
  const absence = { node: subject, observer: step.node, core: step.core, index };
  const reasoned = [serious, ...episode].find((rare) => rare !== undefined && reasonOf(rare) !== '');
  const isUnheard = subject !== step.node && /^(swim|raft:)/.test(step.core);
  const seriousFirst = [...episode.filter(({ what }) => !mildVerdicts.has(what)), ...episode];
  const whats = listed(seriousFirst.map(({ what }) => (what === 'logged' ? 'warning logged' : what)));
  return {
    index,
    text: `${brief(subject)}: ${whats} (on ${listed(episode.map((rare) => rare.step.node))})`,
    kind: 'verdict',
    severity: serious === undefined ? severities.warning : severities.serious,
    cause:
      evidence.explain(absence) ??
      (reasoned && { index: reasoned.index, text: reasonOf(reasoned) }) ??
      (serious === undefined ? evidence.nearbyStall(absence) : undefined) ??
      (isUnheard ? evidence.lastHeard(absence) : evidence.triggerOf(index)),
  };
}
