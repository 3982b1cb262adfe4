import type { Duplex, TraceFate, TraceMessage, TraceRecord } from '@cluster/core';
import { expect, test } from 'vitest';
import { type NetworkOptions, type NodePorts, runCore, World } from '../src/index.ts';
import type { Diversion } from '../src/network/diversion.ts';

const bytes = new Uint8Array(10);

/** Two nodes; what `n1` sends at 10 ms to `n2`, and what became of it. */
function fatesOf(prepare: (world: World) => void, network: NetworkOptions = {}): string[] {
  const world = new World({ seed: 1, trace: true, network });
  const boot = ({ name, clock, messages }: NodePorts) => {
    const port = messages('x');
    port.onMessage(() => undefined);
    if (name === 'n1') clock.setTimer(10, () => port.send('n2', bytes));
    return {};
  };
  world.spawn('n1', boot);
  world.spawn('n2', boot);
  prepare(world);
  world.runFor(100);
  return world
    .trace()
    .filter((record): record is TraceFate => record.kind === 'fate')
    .map(({ fate, why }) => (why === undefined ? fate : `${fate}: ${why}`));
}

test.each<[string, (world: World) => void, NetworkOptions, string[]]>([
  ['arrives', () => undefined, {}, ['delivered']],
  ['is lost', () => undefined, { lossRate: 1 }, ['lost']],
  ['is doubled', () => undefined, { duplicateRate: 1 }, ['duplicated', 'delivered', 'delivered']],
  ['finds the link cut', (world) => world.cut('n1', 'n2'), {}, ['cutOff']],
  ['is cut off on its way', (world) => world.after(10.1, () => world.cut('n1', 'n2')), {}, ['cutOff']],
  ['finds nobody', (world) => world.crash('n2'), {}, ['refused: the process is down']],
])('a message that %s is traced as such', (_what, prepare, network, expected) => {
  expect(fatesOf(prepare, network)).toEqual(expected);
});

/** Numbers of the messages that are still in flight. */
function inFlight(records: readonly TraceRecord[]): number[] {
  const copies = new Map<number, number>();
  for (const record of records) {
    if (record.kind === 'message') copies.set(record.id, 1);
    if (record.kind !== 'fate') continue;
    const left = (copies.get(record.message) ?? 0) + (record.fate === 'duplicated' ? 1 : -1);
    if (left === 0) copies.delete(record.message);
    else copies.set(record.message, left);
  }
  return [...copies.keys()];
}

test('messages of every transport are counted, and none vanishes while processes crash and restart', () => {
  const world = new World({ seed: 3, trace: true, network: { lossRate: 0.1, duplicateRate: 0.1 } });
  const boot = ({ name, host, clock, datagrams, streams }: NodePorts) => {
    const onMessage = (): void => undefined;
    datagrams.bind({ host, port: 1 }, { onMessage, onError: onMessage }, (socket) => {
      const send = (): void => {
        if (socket.ok)
          socket.value.send(bytes, { host: world.addressOf(name === 'n1' ? 'n2' : 'n1'), port: 1 });
        clock.setTimer(7, send);
      };
      send();
    });
    const handlers = { onData: () => undefined, onEnd: () => undefined, onClose: () => undefined };
    streams.listen(
      { host, port: 2 },
      () => undefined,
      () => undefined,
    );
    clock.setTimer(20, () =>
      streams.dial({ host: world.addressOf('n1'), port: 2 }, handlers, 100, (stream) => {
        if (stream.ok) for (let i = 0; i < 5; i++) stream.value.write(bytes);
      }),
    );
    return {};
  };
  for (const name of ['n1', 'n2']) world.spawn(name, boot);
  for (let i = 1; i < 6; i++) {
    world.after(i * 40, () => world.crash(i % 2 === 0 ? 'n1' : 'n2'));
    world.after(i * 40 + 20, () => world.restart(i % 2 === 0 ? 'n1' : 'n2'));
  }
  world.runFor(300);
  // The crashes cut off whatever the processes still send.
  for (const name of ['n1', 'n2']) world.crash(name);
  world.runFor(100);
  const records = world.trace();
  const ways = new Set(
    records.filter((one): one is TraceMessage => one.kind === 'message').map(({ via }) => via),
  );
  expect([...ways].toSorted()).toEqual(['datagram', 'stream']);
  expect(inFlight(records)).toEqual([]);
});

/** Three segments of a stream are in flight, and arrive after 10, 11 and 12 ms. */
function streamOfThree(): {
  readonly world: World;
  readonly ids: readonly number[];
  readonly arrivals: string[];
} {
  const world = new World({ seed: 1, trace: true, network: { delayMinMs: 10, delayMeanMs: 10 } });
  const arrivals: string[] = [];
  const none = { onData: () => undefined, onEnd: () => undefined, onClose: () => undefined };
  const onData = (read: Uint8Array): void => {
    for (const letter of read) arrivals.push(`${letter}@${Math.round(world.nowMs - startMs)}`);
  };
  let startMs = 0;
  world.spawn('n1', ({ host, streams }) => {
    const accept = (stream: Duplex): void => void (stream.handlers = { ...none, onData });
    streams.listen({ host, port: 1 }, accept, () => undefined);
    return {};
  });
  world.spawn('n2', ({ clock, streams }) => {
    streams.dial({ host: world.addressOf('n1'), port: 1 }, none, 1000, (dialled) => {
      startMs = world.nowMs;
      for (const letter of [0, 1, 2])
        clock.setTimer(letter, () => {
          if (dialled.ok) dialled.value.write(Uint8Array.of(letter));
        });
    });
    return {};
  });
  world.runWhileNot(() => world.inFlight.length === 3, 1000);
  return { world, ids: world.inFlight.map(({ id }) => id), arrivals };
}

test.each<[Diversion, string[]]>([
  [{ do: 'double' }, ['0@10', '1@11', '2@12']],
  // Earlier segments arrive with it, because a stream keeps its order.
  [{ do: 'deliver' }, ['0@2', '1@2', '2@12']],
  [{ do: 'delay', delayMs: 50 }, ['0@10', '1@61', '2@61']],
  [{ do: 'drop' }, ['0@10', '1@211', '2@211']],
])('a message in a stream can be altered: %j', (how, expected) => {
  const { world, ids, arrivals } = streamOfThree();
  world.divert(ids[1] ?? 0, how);
  world.runFor(300);
  expect(arrivals).toEqual(expected);
  expect(inFlight(world.records)).toEqual([]);
  expect(world.inFlight).toEqual([]);
});

test('a trace records what failed, on which nodes and after which step', () => {
  const world = new World({ seed: 1, trace: true });
  for (const name of ['n1', 'n10', 'n2']) world.spawn(name, () => ({}));
  world.after(5, () => world.crash('n1'));
  world.after(6, () => world.fail('nobody sleeps', 'n10 sleeps, and (n2) too.'));
  expect(() => world.runFor(10)).toThrow('nobody sleeps');
  const [header] = world.trace();
  expect(header).toMatchObject({
    broke: {
      invariant: 'nobody sleeps',
      says: 'n10 sleeps, and (n2) too.',
      nodes: ['n10', 'n2'],
      seq: 4,
      t: 6,
    },
  });
});

test('a terminated process records no steps, regardless of the caller', () => {
  const world = new World({ seed: 1, trace: true });
  let ask = (): void => undefined;
  const core = { handle: () => undefined, checkpoint: () => new Uint8Array(0), restore: () => undefined };
  world.spawn('n1', (ports) => {
    const tell = runCore(ports, core, () => undefined);
    ask = () => tell({ type: 'ASKED' });
    return {};
  });
  world.after(1, () => ask());
  world.after(2, () => world.crash('n1'));
  world.after(3, () => ask());
  world.runFor(10);
  const steps = world.records.flatMap((record) => (record.kind === 'step' ? [record.input.type] : []));
  expect(steps).toEqual(['STARTED', 'ASKED', 'CRASHED']);
});
