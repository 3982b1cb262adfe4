/** What a night run prints. */
import type { NightReport, NightResult } from './schedule.ts';

const labels = {
  passed: 'passed',
  failed: 'FAILED',
  unfinished: 'FAILED, out of time',
  skipped: 'skipped on this machine',
} as const;
const failuresShown = 5;

export function resultLines({
  name,
  outcome,
  seconds,
  progress,
  failures,
  repeat,
  log,
}: NightResult): string[] {
  const headline = `${labels[outcome]}: ${name} (${seconds} s${progress === undefined ? '' : `; ${progress}`})`;
  if (outcome === 'passed') return [headline];
  const details = [
    ...failures.slice(0, failuresShown).map((failure) => failure.trim()),
    ...(failures.length > failuresShown ? [`and ${failures.length - failuresShown} more`] : []),
    ...(outcome === 'skipped' ? [] : [`repeat: ${repeat}`]),
    `log: ${log}`,
  ];
  return [headline, ...details.map((line) => `  ${line}`)];
}

/** What was not planned, then the slow inputs and the failures, then the counts. */
export function summaryLines({ commands, omitted }: NightReport): string[] {
  const those = (outcome: NightResult['outcome']): NightResult[] =>
    commands.filter((one) => one.outcome === outcome);
  return [
    ...Object.entries(omitted).map(([stage, names]) =>
      commands.some(({ name }) => name.startsWith(`${stage} `))
        ? `not planned in ${stage}: ${names.join(', ')}`
        : `not planned: ${stage}, whose ${names.length} tasks need more --minutes`,
    ),
    ...commands.flatMap(({ slowInput }) =>
      slowInput ? [`slow, but it ends when replayed alone: ${slowInput}`] : [],
    ),
    ...(those('passed').length === 0 ? ['FAILED: no task has passed'] : []),
    ...[...those('skipped'), ...those('unfinished'), ...those('failed')].flatMap((one) => resultLines(one)),
    `${those('passed').length} passed, ${those('failed').length} failed, ${those('unfinished').length} out of time, ` +
      `${those('skipped').length} skipped, ${Object.values(omitted).flat().length} not planned`,
  ];
}
