/** A tour of a leader election in three steps, which the first visit offers. */
import { signal } from '@preact/signals';
import type { TraceStep } from '@cluster/core';
import type { JSX } from 'preact';
import { machineKey } from '../run/moments.ts';
import type { OpenRun } from '../run/open-run.ts';
import { type Scenario, scenarios } from '../scenarios.ts';
import { run, seek, selectedMachine, startScenario } from '../state.ts';

interface Stop {
  readonly index: number;
  /** The class of the panel to look at. */
  readonly panel: string;
  readonly title: string;
  readonly text: string;
}

const storageKey = 'cluster-lab-tour';

/** A browser may deny storage to a page that was opened from a file. Then each visit is the first. */
function withStorage(use: (storage: Storage) => boolean): boolean {
  try {
    return use(localStorage);
  } catch {
    return false;
  }
}

const isOffered = signal(!withStorage((storage) => storage.getItem(storageKey) !== null));
const tour = signal<{ readonly of: OpenRun; readonly stops: readonly Stop[]; readonly at: number } | null>(
  null,
);

function endOffer(): void {
  isOffered.value = false;
  withStorage((storage) => {
    storage.setItem(storageKey, 'offered');
    return true;
  });
}

/** The panel that the tour points at; empty without a tour. */
export const touredPanel = (): string =>
  tour.value?.of === run.value ? (tour.value.stops[tour.value.at]?.panel ?? '') : '';

function stopsOf({ log }: OpenRun): readonly Stop[] {
  const enters = ({ machines }: TraceStep, state: string): boolean =>
    machines.some(({ machine, from, to }) => machine === 'raft.role' && from !== to && to.startsWith(state));
  const won = log.steps.findIndex((step) => enters(step, 'leader'));
  const leader = log.steps[won]?.node;
  const before = log.steps.slice(0, won);
  const timedOut = before.findLastIndex((step) => step.node === leader && enters(step, 'preCandidate'));
  const voted = before.findLastIndex(({ node, view }) => node !== leader && view?.['vote'] === leader);
  return [
    {
      index: timedOut,
      panel: 'machine',
      title: `The election timeout of ${leader} expires.`,
      text: 'It has heard from no leader, and starts a pre-vote. In its statechart, green marks the transition just taken and the active state.',
    },
    {
      index: voted,
      panel: 'time',
      title: `${log.steps[voted]?.node} votes for ${leader}.`,
      text: 'The timeline has a row for each node and an arrow for each message. Bold arrows are the causes and effects of this step.',
    },
    {
      index: won,
      panel: 'cluster',
      title: `${leader} has a majority, and becomes leader.`,
      text: 'Step with ← and →. Or click Crash and then Play, to watch the next election in a fork of this run.',
    },
  ];
}

function goTo(of: OpenRun, stops: readonly Stop[], at: number): void {
  tour.value = { of, stops, at };
  const { index = 0 } = stops[at] ?? {};
  seek(index);
  selectedMachine.value = machineKey(of.log.steps[index]?.core ?? '', 'raft.role', 'role');
}

export async function startTour(): Promise<void> {
  endOffer();
  await startScenario(scenarios[0] as Scenario, false);
  if (run.value !== null) goTo(run.value, stopsOf(run.value), 0);
}

export function TourOffer(): JSX.Element | null {
  return isOffered.value ? (
    <div class="banner tour">
      <p>New here? Follow a leader election in three steps.</p>
      <button class="primary" onClick={() => void startTour()}>
        Take the tour
      </button>
      <button onClick={endOffer}>No, thanks</button>
    </div>
  ) : null;
}

export function Tour(): JSX.Element | null {
  if (tour.value?.of !== run.value) return null;
  const { of, stops, at } = tour.value;
  const { title, text } = stops[at] as Stop;
  const isLast = at === stops.length - 1;
  const end = (): void => void (tour.value = null);
  return (
    <div class="banner tour" role="status" aria-label="Tour">
      <p>
        <b>
          {at + 1} of {stops.length}: {title}
        </b>{' '}
        {text}
      </p>
      <button disabled={at === 0} onClick={() => goTo(of, stops, at - 1)}>
        Back
      </button>
      <button class="primary" onClick={() => (isLast ? end() : goTo(of, stops, at + 1))}>
        {isLast ? 'Done' : 'Next'}
      </button>
      <button aria-label="End the tour" onClick={end}>
        ×
      </button>
    </div>
  );
}
