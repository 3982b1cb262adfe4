/**
 * A reader stops reading while it is offered far more than can be buffered: how much does memory grow on both sides, and does
 * everything arrive once the reader resumes? Posts, calls and a stream each offer a third, concurrently.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Remote } from '@cluster/programs';
import { inRounds } from '../../measure.ts';
import type { Workplace } from '../../process/workplace.ts';
import { comparedRows, cost, type Measured } from '../../result.ts';
import type { Listening } from '../contender.ts';
import type { Identities } from '../pair.ts';
import { blockBytes, type Taken, ways } from './ways.ts';

export interface StoppedReaderOptions {
  readonly trials: number;
  readonly offeredBytes: number;
  /** How long nothing is read. */
  readonly stoppedMs: number;
}

export interface StoppedReaderPrograms {
  readonly reader: string;
  readonly sender: string;
}

interface Trial {
  readonly senderBytes: number;
  readonly readerBytes: number;
  readonly recoveredMs: number;
  /** Offered, but not accepted by the transport before the reader resumed. */
  readonly heldBack: number;
  readonly missing: number;
  readonly outOfOrder: number;
}

const sampleMs = 20;

/** @param programs of `ours`, and of `before` if there is another checkout. Their trials alternate. */
export async function stoppedReader(
  place: Workplace,
  programs: Readonly<Record<string, StoppedReaderPrograms>>,
  identities: Identities,
  options: StoppedReaderOptions,
): Promise<Measured> {
  const samples = await inRounds(Object.keys(programs), options.trials, (name) =>
    trial(place, programs[name] as StoppedReaderPrograms, identities, options),
  );
  const { ours = [] } = samples;
  const name = `a reader that stops, ${Math.round(options.offeredBytes / 1024 / 1024)} MiB offered`;
  return {
    rows: comparedRows(samples, 'before', [
      cost(`${name}: growth of the sender's memory`, 'MiB', ({ senderBytes }) => senderBytes / 1024 / 1024),
      cost(`${name}: growth of the reader's memory`, 'MiB', ({ readerBytes }) => readerBytes / 1024 / 1024),
      cost(`${name}: time to take it all afterwards`, 'ms', ({ recoveredMs }) => recoveredMs),
    ]),
    expectations: [
      {
        what: 'a sender is held back while its reader stops',
        held: ours.every(({ heldBack }) => heldBack > 0),
      },
      {
        what: 'when it goes on, everything that was offered arrives, once and in order',
        held: ours.every(({ missing, outOfOrder }) => missing === 0 && outOfOrder === 0),
      },
    ],
  };
}

async function trial(
  place: Workplace,
  { reader: readerProgram, sender: senderProgram }: StoppedReaderPrograms,
  { server, client }: Identities,
  { offeredBytes, stoppedMs }: StoppedReaderOptions,
): Promise<Trial> {
  const nodeFlags = ['--expose-gc'];
  const reader = place.start('reader that stops', readerProgram, { core: 0, nodeFlags });
  const sender = place.start('sender', senderProgram, { core: 1, nodeFlags });
  const { address } = await reader.call<Listening>('listen', server);
  await sender.call('connect', { place: client, server: address });
  // One-time setup does not count.
  const few = Math.max(...Object.values(blockBytes));
  await offer(sender, few);
  await sender.call('finished');
  const before = {
    sender: await sender.call<number>('settled'),
    reader: await reader.call<number>('settled'),
  };
  const readBefore = sum(await reader.call<Taken>('taken'));
  const acceptedBefore = await sender.call<number>('accepted');

  await reader.call('stop');
  const third = offeredBytes / ways.length;
  await offer(sender, third);
  const peak = { sender: 0, reader: 0 };
  const sample = async (): Promise<void> => {
    peak.sender = Math.max(peak.sender, await sender.call<number>('rss'));
    peak.reader = Math.max(peak.reader, await reader.call<number>('rss'));
  };
  for (const startMs = performance.now(); performance.now() - startMs < stoppedMs; await sleep(sampleMs))
    await sample();
  const accepted = (await sender.call<number>('accepted')) - acceptedBefore;

  const goOnMs = performance.now();
  await reader.call('goOn');
  await sender.call('finished');
  const recoveredMs = performance.now() - goOnMs;
  const taken = await reader.call<Taken>('taken');
  const wanted = ways.reduce((bytes, way) => bytes + Math.ceil(third / blockBytes[way]) * blockBytes[way], 0);
  await Promise.all([reader.kill(), sender.kill()]);
  return {
    senderBytes: peak.sender - before.sender,
    readerBytes: peak.reader - before.reader,
    recoveredMs,
    heldBack: wanted - accepted,
    missing: wanted - (sum(taken) - readBefore),
    outOfOrder: taken.outOfOrder,
  };
}

const offer = (sender: Remote, bytesOfEach: number): Promise<void> => sender.call('offer', bytesOfEach);

const sum = ({ bytes }: Taken): number => ways.reduce((total, way) => total + bytes[way], 0);
