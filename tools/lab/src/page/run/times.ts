/** Times as text. Those of real nodes are shown as the time of day, so that they can be compared with log output. */
import type { RunLog } from './run-log.ts';
import { milliseconds, timeOfDay } from './labels.ts';

const pad = (value: number, digits = 2): string => String(value).padStart(digits, '0');

/** The local time of day of a wall-clock time, with milliseconds. */
export function exactTimeOfDay(wallMs: number): string {
  const date = new Date(wallMs);
  return `${pad(date.getHours())}:${pad(date.getMinutes())}:${pad(date.getSeconds())}.${pad(date.getMilliseconds(), 3)}`;
}

/** The time in UTC as ISO 8601, as most log output has it; empty for a time that no date can hold. */
export const utcTime = (wallMs: number): string => new Date(wallMs).toJSON() ?? '';

/** A time of the run. */
export const timeIn = (log: RunLog, ms: number): string =>
  log.isReal ? exactTimeOfDay(log.originMs + ms) : milliseconds(ms);

/** A time of a real run in whole seconds, with its date if that is not the day on which the run ends. */
export function dayAndTime(log: RunLog, ms: number): string {
  const [day, lastDay] = [ms, log.endMs].map((one) =>
    new Date(log.originMs + one).toLocaleDateString('en-GB', { day: 'numeric', month: 'short' }),
  );
  return `${day === lastDay ? '' : `${day} `}${timeOfDay(log.originMs + ms)}`;
}

export function duration(ms: number): string {
  if (ms < 120_000) return `${(ms / 1000).toFixed(1)} s`;
  return ms < 7_200_000 ? `${Math.round(ms / 60_000)} min` : `${Math.round(ms / 3_600_000)} h`;
}

export const latencyText = (ms: number): string => (ms < 1000 ? `${Math.round(ms)} ms` : duration(ms));
