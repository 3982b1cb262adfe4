import { cost, type Figure, rate } from '../result.ts';
import type { Load } from './load.ts';
import type { RunResult } from './pair.ts';

export interface LoadCase {
  /** The name that selects it. */
  readonly name: string;
  readonly load: Omit<Load, 'warmMs' | 'runMs'>;
  /** How many times as long as the others it runs. */
  readonly longer?: number;
  /** It runs much code that the cases before it have not, or only rarely. */
  readonly hasNewCode?: boolean;
  readonly readings: readonly Figure<RunResult>[];
}

const tenGigabit = 1.25;

const cpu = (name: string): Figure<RunResult> =>
  cost(`${name}, CPU of both sides`, 'µs', ({ cpuUs }) => cpuUs);

const bulk = (name: string, payloadBytes: number): LoadCase => {
  const gigabytes = ({ perSecond }: RunResult): number => (perSecond * payloadBytes) / 1e9;
  return {
    name: `bulk-${name.replaceAll(' ', '')}`,
    load: { kind: 'posts', payloadBytes, inFlight: 0 },
    hasNewCode: true,
    readings: [
      rate(`bulk ${name}`, 'GB/s', gigabytes),
      cost(`connections that fill 10 Gbit/s, ${name}`, 'connections', (result) =>
        Math.ceil(tenGigabit / gigabytes(result)),
      ),
      cpu(`bulk ${name}`),
    ],
  };
};

export const loadCases: readonly LoadCase[] = [
  {
    name: 'one-way',
    load: { kind: 'posts', payloadBytes: 256, inFlight: 0 },
    hasNewCode: true,
    readings: [rate('one-way 256 B', 'messages/s', ({ perSecond }) => perSecond), cpu('one-way 256 B')],
  },
  {
    name: 'in-flight-64',
    load: { kind: 'requests', payloadBytes: 256, inFlight: 64 },
    hasNewCode: true,
    readings: [
      rate('64 requests in flight', 'requests/s', ({ perSecond }) => perSecond),
      cost('64 in flight, p99', 'ms', ({ p99Ms }) => p99Ms),
      cpu('64 in flight'),
    ],
  },
  {
    name: 'in-flight-1',
    load: { kind: 'requests', payloadBytes: 256, inFlight: 1 },
    hasNewCode: true,
    readings: [cost('1 in flight, p50', 'ms', ({ p50Ms }) => p50Ms)],
  },
  bulk('64 KiB', 65_536),
  bulk('1 MiB', 1_048_576),
  {
    name: 'mixed',
    load: { kind: 'mixed', payloadBytes: 0, inFlight: 0 },
    longer: 4,
    readings: [
      cost('100 streams, Critical p50', 'ms', ({ p50Ms }) => p50Ms),
      cost('100 streams, Critical p99', 'ms', ({ p99Ms }) => p99Ms),
      cost('100 streams, longest stall of Low', 'ms', ({ stallMs }) => stallMs),
      rate('100 streams, bulk meanwhile', 'GB/s', ({ bulkBytesPerSecond }) => bulkBytesPerSecond / 1e9),
    ],
  },
];
