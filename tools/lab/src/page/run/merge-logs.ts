import { TraceMerger } from '@cluster/lab';
import { RunLog } from './run-log.ts';

/** Merges the logs of live nodes into one. @returns null if they share no wall clock: then each is shown separately. */
export function mergeLogs(logs: readonly RunLog[]): RunLog | null {
  const isLive = ({ header, steps }: RunLog): boolean =>
    header.seed === undefined && header.run === undefined && steps[0]?.at !== undefined;
  const [first] = logs;
  if (first === undefined || logs.length < 2 || !logs.every(isLive)) return null;
  const parts = logs.map((log) => ({
    source: log,
    records: [...log.steps, ...[...log.begins.values()].flat(), ...log.states],
  }));
  const merged = new RunLog(first.header);
  merged.append(new TraceMerger().add(parts));
  return merged;
}
