import { World } from '@cluster/sim';
import { describe, expect, test } from 'vitest';
import { TransportChecker } from '../src/transport/checker.ts';
import { brokenBy } from './broken-by.ts';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';

const { transportMutants, transportWorldWith } = await bundledWorlds();

describe('planted bugs in the transport are found', () => {
  test.each([
    { mutant: transportMutants.acknowledgesTooEarly, last: 5, invariant: 'nobody breaks the protocol' },
    { mutant: transportMutants.losesCalls, last: 20, invariant: 'nothing acknowledged is lost' },
    { mutant: transportMutants.losesPosts, last: 20, invariant: 'what is dropped is told' },
    { mutant: transportMutants.sendsTwice, last: 5, invariant: 'nothing is delivered twice' },
    { mutant: transportMutants.swapsMessages, last: 5, invariant: 'messages of a priority keep their order' },
    {
      mutant: transportMutants.spoilsStreams,
      last: 5,
      invariant: 'bytes of a stream come as they were sent',
    },
    {
      mutant: transportMutants.emptiesStreams,
      last: 20,
      invariant: 'bytes of a stream come as they were sent',
    },
    {
      mutant: transportMutants.swapsWrites,
      last: 5,
      invariant: 'bytes of a stream come as they were sent',
    },
    { mutant: transportMutants.growsWithoutBound, last: 5, invariant: 'windows are bounded' },
    {
      mutant: transportMutants.takesAllStreams,
      last: 10,
      invariant: 'all streams hold no more than they may together',
    },
    { mutant: transportMutants.grantsTooMuch, last: 5, invariant: 'nobody breaks the protocol' },
    { mutant: transportMutants.confusesAnswers, last: 20, invariant: 'an answer belongs to its question' },
    { mutant: transportMutants.abandonsHandlers, last: 5, invariant: 'a drain waits for its handlers' },
    {
      mutant: transportMutants.hidesItsDrain,
      last: 10,
      invariant: 'a successor is reached during the drain',
    },
    {
      mutant: transportMutants.disownsCallsInFlight,
      last: 10,
      invariant: 'what is safe to repeat was never done',
    },
    { mutant: transportMutants.forgetsDeadlines, last: 5, invariant: 'every call ends by its deadline' },
    {
      mutant: transportMutants.spoilsCompressed,
      last: 5,
      invariant: 'a message comes as it was sent',
    },
    { mutant: transportMutants.writesTooEarly, last: 20, invariant: 'nobody breaks the protocol' },
    {
      mutant: transportMutants.keepsWhatIsBorrowed,
      last: 5,
      invariant: 'what was given to keep stays as it came',
    },
    { mutant: transportMutants.queuesWithoutBound, last: 5, invariant: 'queues are bounded' },
    {
      mutant: transportMutants.keepsConnections,
      last: 5,
      invariant: 'nobody holds a connection that nobody uses',
    },
    { mutant: transportMutants.takesTooMuch, last: 5, invariant: 'handlers hold no more than the window' },
  ])('$mutant.name', ({ mutant, last, invariant }) => {
    expect(hunt(transportWorldWith(mutant), { last, invariant })).not.toBeNull();
  });

  test('a reader that holds more than the largest window', () => {
    const limits = { streamBufferBytes: 1000, streamBufferBytesMax: 2000, streamsBufferBytes: 4000 };
    const bounds = {
      queueMessagesMax: 10,
      queueBytesMax: 1000,
      streamWindowBytes: 1000,
      sessionWindowBytes: 1000,
      ...limits,
    };
    const others = { callsMax: 10, inboundCallsMax: 10, peersMax: 10 };
    const holding = (bytes: number): string | null => {
      const world = new World({ seed: 1 });
      const checker = new TransportChecker(world, ['n1'], { ...bounds, ...others });
      return brokenBy(world, () => checker.reads('n1', 'a stream', bytes));
    };
    expect(holding(2000)).toBeNull();
    expect(holding(2001)).toBe('streams hold no more than their windows');
  });
});
