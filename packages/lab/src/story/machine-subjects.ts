/** Subjects that are machine instances: transactions, members, locks, slots, links, and whatever else an invariant names. */
import type { TraceStep } from '@cluster/core';
import type { MachineStep, TraceBreak } from '@cluster/core/support';
import { mentions } from './ignored-inputs.ts';
import { type Concern, type Fields, type Findings, type StoryLine, stepLine, triggerOf } from './lines.ts';

interface Move {
  readonly step: TraceStep;
  readonly machine: MachineStep;
}

const linesMax = 4;

/** The machine steps of instances that are named after the subject, or were created by an input that names it. */
function movesOf(id: string, steps: readonly TraceStep[]): readonly Move[] {
  const created = new Set<string>();
  return steps.flatMap((step) =>
    step.machines.flatMap((machine) => {
      const key = [step.node, step.core, machine.machine, machine.instance].join('\n');
      if (machine.from === '') {
        if (Object.values(step.input).includes(id)) created.add(key);
        else created.delete(key);
      }
      return created.has(key) || `/${machine.instance}/`.includes(`/${id}/`) ? [{ step, machine }] : [];
    }),
  );
}

const changesState = ({ machine: { from, to } }: Move): boolean => from !== to && to !== '';
const lineOf = (move: Move | undefined): StoryLine | undefined => move && stepLine(move.step, move.machine);
const seqsOf = (moves: readonly Move[]): readonly number[] => moves.map(({ step }) => step.seq);
const lastBy = (moves: readonly Move[], keyOf: (move: Move) => string): readonly Move[] => [
  ...new Map(moves.map((move) => [keyOf(move), move])).values(),
];

/** Inputs that name a subject, or that one of its machines gets. */
function about(id: string, moves: readonly Move[]): Concern {
  const seqs = new Set(seqsOf(moves));
  return ({ seq, input }) => (seqs.has(seq) || mentions(input, id) ? 'about' : null);
}

/** Inputs that a node sent, or that name it. */
const fromOrAbout =
  (name: string): Concern =>
  ({ node, input }, sender) => {
    if (sender === name) return 'from';
    if (!mentions(input, name)) return null;
    return node === name ? 'to' : 'about';
  };

const allMoves = (steps: readonly TraceStep[]): readonly Move[] =>
  steps.flatMap((step) => step.machines.map((machine) => ({ step, machine })));

const latestChanges = (moves: readonly Move[]): Findings => ({
  deciding: moves.filter(changesState).slice(-linesMax).map(lineOf),
  related: seqsOf(moves),
});

/** The latest state changes. */
export function explainInstances(id: string, steps: readonly TraceStep[]): Findings {
  const moves = movesOf(id, steps);
  return { ...latestChanges(moves), concerns: about(id, moves) };
}

/** The latest changes of a session slot, on whichever nodes owned it. */
export function explainSlot(slot: string, steps: readonly TraceStep[]): Findings {
  const moves = movesOf(slot, steps).filter(({ machine }) => machine.machine === 'sessions.slot');
  const seqs = new Set(seqsOf(moves));
  const concerns: Concern = ({ seq, input }) =>
    seqs.has(seq) || String((input as Fields)['slot']) === slot ? 'about' : null;
  return { ...latestChanges(moves), concerns };
}

/** The latest changes of a node's machines, and of the machines that others keep for it. */
export function explainNode(name: string, steps: readonly TraceStep[]): Findings {
  const moves = allMoves(steps).filter(
    ({ step, machine }) => step.node === name || mentions(machine.instance, name),
  );
  const others = fromOrAbout(name);
  const concerns: Concern = (step, sender) =>
    step.node !== name ? others(step, sender) : sender === undefined ? null : 'to';
  return { ...latestChanges(moves.filter(changesState)), concerns };
}

/** The latest changes of the connections between two nodes, and their last frame. @param id as `n1↔n2`. */
export function explainLink(id: string, steps: readonly TraceStep[]): Findings {
  const ends = id.split('↔');
  /** By node and number: the peer of a connection, which only some of its steps name. */
  const peers = new Map<string, string>();
  const onLink = steps.filter((step) => {
    const { node, input, effects, machines, view = {} } = step;
    const peer = ends.find((end) => end !== node);
    if (peer === undefined || !ends.includes(node) || step.core === 'world') return false;
    const keys = [input, ...effects].flatMap((one) => {
      const { connection } = one as Fields;
      return typeof connection === 'number' ? [`${node} ${connection}`] : [];
    });
    if (input.type === 'TIMER')
      keys.push(`${node} ${/^connection:(\d+)/.exec(String((input as Fields)['timer']))?.[1]}`);
    const isNamed = mentions([input, machines.map(({ instance }) => instance), Object.keys(view)], peer, 5);
    if (isNamed) for (const key of keys) peers.set(key, peer);
    return isNamed || keys.some((key) => peers.has(key));
  });
  const seqs = new Set(onLink.map(({ seq }) => seq));
  const changes = lastBy(allMoves(onLink).filter(changesState), ({ step }) => String(step.seq));
  const frame = onLink.findLast(({ input }) => input.type === 'FRAME_RECEIVED');
  const { sequence, peer } = (frame?.input ?? {}) as Fields;
  const frameLine = frame && {
    seq: frame.seq,
    text: `${frame.node} receives frame ${String(sequence)} from ${String(peer)}.`,
  };
  return {
    deciding: [...changes.slice(1 - linesMax).map(lineOf), frameLine],
    related: [...seqs],
    concerns: ({ seq }, sender) => (!seqs.has(seq) ? null : sender === undefined ? 'about' : 'from'),
  };
}

/** The coordinator's decision, and the vote or outcome of each participant that the violation names. */
export function explainTransaction(id: string, { says }: TraceBreak, steps: readonly TraceStep[]): Findings {
  const moves = movesOf(id, steps);
  const decisive = moves.filter(
    (move) => changesState(move) && /^(prepared|deciding|committing|aborting)$/.test(move.machine.to),
  );
  // A participant may run on several nodes: the first to reach its final state counts.
  const outcomes = lastBy(decisive, ({ machine }) => machine.instance).map(
    ({ machine: { instance, to } }) =>
      decisive.find(({ machine }) => machine.instance === instance && machine.to === to) as Move,
  );
  const words = new Set(says.split(/[\s,]+/));
  const isCoordinator = ({ machine }: Move): boolean => machine.instance === id;
  const isNamed = ({ machine }: Move): boolean => words.has(machine.instance.slice(id.length + 1));
  const chosen = outcomes.some(isNamed)
    ? outcomes.filter((move) => isCoordinator(move) || isNamed(move))
    : outcomes;
  return { deciding: chosen.map(lineOf), related: seqsOf(moves), concerns: about(id, moves) };
}

/** How each named node acquired the lock, and how the earlier holder lost its node lease, if it did. */
export function explainLock(name: string, { nodes }: TraceBreak, steps: readonly TraceStep[]): Findings {
  const moves = movesOf(name, steps);
  const grants = moves.filter((move) => changesState(move) && move.machine.to === 'held');
  const ofNamed = lastBy(
    grants.filter(({ step }) => nodes.includes(step.node)),
    ({ step }) => step.node,
  );
  const holders = ofNamed.length > 1 ? ofNamed.toSorted((a, b) => a.step.seq - b.step.seq) : grants.slice(-2);
  const [earlier] = holders;
  const leaseChange = allMoves(steps.filter(({ node }) => node === earlier?.step.node)).findLast(
    (move) => move.machine.machine === 'leases.nodeLease' && changesState(move),
  );
  const lapse = leaseChange?.machine.to === 'held' ? undefined : leaseChange;
  return { deciding: [...holders, lapse].map(lineOf), related: seqsOf(moves), concerns: about(name, moves) };
}

/** What the observer last recorded about a member, the member's later refutation, and a claim that the observer ignored. */
export function explainMember(
  name: string,
  { nodes, seq }: TraceBreak,
  steps: readonly TraceStep[],
): Findings {
  const [observer = name] = nodes;
  const stateIn = ({ view }: TraceStep): unknown => view?.[`member ${name}`];
  // A packet's rejected messages are not in the trace, so any of them may have been about the member.
  const isClaim = ({ input }: TraceStep): boolean => {
    const { messages = [], rejected = [] } = input as {
      messages?: readonly Fields[];
      rejected?: readonly string[];
    };
    return rejected.length > 0 || messages.some(({ node }) => node === name);
  };
  const updates = steps.filter((step) => step.node === observer && stateIn(step) !== undefined);
  // If the violation is an update, the one before it is what it contradicts.
  const shown = updates.slice(updates.at(-1)?.seq === seq ? -2 : -1);
  const raises = steps.filter(({ node, view }) => node === name && view?.['incarnation'] !== undefined);
  const recorded = Number(String(shown[0] && stateIn(shown[0])).split(' ')[1]);
  const refutation = raises.find(({ view }) => Number(view?.['incarnation']) > recorded);
  const claims = steps.filter(
    (step) => step.node === observer && isClaim(step) && step.seq > (shown.at(-1)?.seq ?? 0),
  );
  const ignored = claims.at(-1)?.seq === seq ? claims.at(-1) : undefined;
  // For example, a claim that restarts the suspicion timer.
  const reentry = movesOf(name, claims).findLast(({ machine }) => machine.taken.length > 0);
  const line = (step: TraceStep | undefined, action: (step: TraceStep) => string): StoryLine | undefined =>
    step && { seq: step.seq, text: `${step.node} ${action(step)} on ${triggerOf(step)}.` };
  const record = (step: TraceStep): string => {
    const state = stateIn(step);
    return typeof state === 'string'
      ? `records ${name} as ${state.replace(' ', ' at incarnation ')}`
      : `removes ${name}`;
  };
  return {
    deciding: [
      ...shown.map((step) => line(step, record)),
      line(refutation, ({ view }) => `raises its incarnation to ${String(view?.['incarnation'])}`),
      lineOf(reentry),
      line(ignored ?? (reentry ? undefined : claims.at(-1)), () => `leaves its record of ${name} unchanged`),
    ],
    related: [...steps.filter((step) => stateIn(step) !== undefined), ...raises].map((step) => step.seq),
    concerns: fromOrAbout(name),
  };
}
