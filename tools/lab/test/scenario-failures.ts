/** For each built-in scenario: the step that shows its failure, and the name of the step at which the causal chain from there ends. */
import type { TraceStep } from '@cluster/core';
import { notableOf } from '@cluster/core/internal';
import type { RunLog } from '../src/page/run/run-log.ts';

interface ScenarioFailure {
  readonly failure: (log: RunLog) => number;
  readonly root: RegExp;
}

/** The first such step after the first fault. */
const first =
  (holds: (step: TraceStep, log: RunLog, index: number) => boolean) =>
  (log: RunLog): number => {
    const fault = log.steps.findIndex(({ node }) => node === '');
    return log.steps.findIndex((step, index) => index > fault && holds(step, log, index));
  };
const enters = (state: string): ScenarioFailure['failure'] =>
  first(({ machines }) => machines.some(({ from, to }) => !from.startsWith(state) && to.startsWith(state)));
const notes = (what: string): ScenarioFailure['failure'] => first((step) => notableOf(step)?.what === what);

const failures: Readonly<Record<string, ScenarioFailure>> = {
  'An election': { failure: enters('leader'), root: /^n\d start$/ },
  'A split vote': { failure: enters('candidate'), root: /^crash n\d$/ },
  'A stale leader': { failure: enters('leader'), root: /^partition: / },
  'An asymmetric cut': { failure: enters('preCandidate'), root: /^cut n\d → n\d$/ },
  'A rolling restart': { failure: enters('leader'), root: /^stop n2$/ },
  'A flapping member': { failure: notes('suspicion refuted'), root: /^pause n1$/ },
  'Herding on a slow node': { failure: (log) => log.indexOf(log.broke?.seq ?? 0), root: /^slowdown of n3$/ },
  'A slow node is avoided': {
    failure: first((_, log, index) => log.timeAt(index) - (log.messageOf(index)?.sentAt ?? Infinity) > 100),
    root: /^slowdown of n3$/,
  },
  'A coordinator dies': { failure: notes('transaction in doubt'), root: /^crash n\d$/ },
};

export function failureOf(scenario: string): ScenarioFailure {
  const found = failures[scenario];
  if (found === undefined) throw new Error(`List the failure of the scenario "${scenario}" here.`);
  return found;
}
