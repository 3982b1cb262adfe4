/** Application errors and disk failures: a member keeps running, and leaks nothing. */
import { getEventListeners } from 'node:events';
import { type Disk, type DiskFile, type Done, type Duplex, Tracer } from '@cluster/core';
import { World } from '@cluster/sim';
import { Swim, type SwimPorts } from '@cluster/swim';
import { diskPeers } from '@cluster/swim/support';
import { describe, expect, it } from 'vitest';
import { Pool } from './pool.ts';

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

describe('a member that stops', () => {
  it('destroys a stream that opens after the stop', () => {
    let dialled: Done<Duplex> | null = null;
    const pool = new Pool(0, 1, {}, {}, (_name, ports) => ({
      delegate: {},
      streams: {
        listen: ports.streams.listen.bind(ports.streams),
        dial: (_to, _handlers, _timeoutMs, done) => void (dialled = done),
      },
    }));
    pool.spawn('a');
    pool.world.runFor(50);
    const engine = pool.engine('a');
    // Too large for a packet.
    engine.messages.sendTo({ host: '10.9.9.9', port: 1 }, new Uint8Array(5000));
    engine.stop();
    const calls: string[] = [];
    const stream = { write: () => calls.push('write'), destroy: () => calls.push('destroy') };
    (dialled as unknown as Done<Duplex>)({ ok: true, value: stream as unknown as Duplex });
    expect(calls).toEqual(['destroy']);
  });

  it('completes the stop only when its incarnation is on disk', () => {
    let isSlow = false;
    const stored: (() => void)[] = [];
    const pool = new Pool(0, 1, {}, {}, () => ({
      incarnations: {
        load: (done) => done({ ok: true, value: 0 }),
        store: (_incarnation, done) => {
          const finish = (): void => done({ ok: true, value: undefined });
          if (isSlow) stored.push(finish);
          else finish();
        },
      },
    }));
    pool.spawn('a');
    pool.world.runFor(50);
    isSlow = true;
    for (let i = 0; i < 64; i++) pool.engine('a').setTags({ round: String(i) });
    let isStopped = false;
    pool.engine('a').stop(() => (isStopped = true));
    expect([stored.length, isStopped]).toEqual([1, false]);
    stored[0]?.();
    expect(isStopped).toBe(true);
  });
});

it('a write that fails closes its file', () => {
  let open = 0;
  const full = { ok: false, error: new Error('the disk is full') } as never;
  const succeed = (done: Done<void>): void => done({ ok: true, value: undefined });
  const file = {
    truncate: (_length: number, done: Done<void>) => succeed(done),
    write: (_offset: number, _bytes: Uint8Array, done: Done<void>) => done(full),
    close: (done: Done<void>) => {
      open--;
      succeed(done);
    },
  } as unknown as DiskFile;
  const disk = {
    makeDirectory: (_path: string, done: Done<void>) => succeed(done),
    open: (_path: string, _options: object, done: Done<DiskFile>) => {
      open++;
      done({ ok: true, value: file });
    },
  } as unknown as Disk;
  const outcomes: boolean[] = [];
  diskPeers(disk, 'swim').store([], ({ ok }) => outcomes.push(ok));
  expect([outcomes, open]).toEqual([[false], 0]);
});

it('a listener or delegate that throws is logged, and the member keeps running', () => {
  const errors: string[] = [];
  const fail = (): never => {
    throw new Error('oops');
  };
  const pool = new Pool(0, 1, {}, {}, () => ({
    delegate: { localState: fail, mergeRemoteState: fail, onUserMessage: fail },
    logger: {
      log: (level, message) => {
        if (level === 'error') errors.push(message);
      },
    },
  }));
  for (const name of ['a', 'b']) pool.spawn(name);
  pool.world.runFor(50);
  pool.engine('a').onEvent(fail);
  expect(pool.join('b', 'a')).toMatchObject({ ok: true });
  pool.engine('b').messages.sendTo(pool.engine('a').self().address, bytes('hi'));
  pool.world.runFor(1000);
  expect(pool.converged(['a', 'b'])).toBe(true);
  expect(new Set(errors.map((error) => error.replace(/:.*/, '')))).toEqual(
    new Set(['event listener threw', 'localState hook threw', 'onUserMessage hook threw']),
  );
});

describe('a caller', () => {
  const start = async (extras: Partial<SwimPorts> = {}): Promise<Swim> => {
    const world = new World({ seed: 1 });
    let ports: SwimPorts | null = null;
    world.spawn('a', (given) => {
      ports = given;
      return { stop: () => undefined };
    });
    world.runFor(1);
    const bind = { host: world.addressOf('a'), port: 7946 };
    const config = { name: 'a', bind, serf: { queriesMax: 1 } };
    const starting = Swim.start(config, { ...(ports as unknown as SwimPorts), ...extras });
    world.runFor(100);
    return starting;
  };

  it('can drain the remaining events when the member stops on a bug', async () => {
    let isBroken = false;
    const record = (): void => {
      if (isBroken) throw new Error('a bug');
    };
    const failures: string[] = [];
    const swim = await start({
      tracer: new Tracer({ sink: { record } }),
      onFailure: ({ code }) => void failures.push(code),
    });
    const next = swim.events().next();
    isBroken = true;
    swim.setTags({ a: 'b' });
    expect(failures).toEqual(['SWIM_BUG']);
    expect((await next).done).toBe(true);
  });

  it.each([
    ['an array', bytes('first')],
    ['a Buffer', Buffer.from('first')],
  ])('may reuse %s as soon as an event is sent, or metadata is set', async (_, payload) => {
    const swim = await start();
    const events = swim.events();
    swim.sendEvent('e', payload);
    swim.metadata.set('k', payload);
    payload.fill(0);
    const { value } = await events.next();
    expect(value).toMatchObject({ type: 'UserEvent' });
    expect(Array.from((value as { payload: Uint8Array }).payload)).toEqual(Array.from(bytes('first')));
    expect(swim.metadata.getText('k')).toBe('first');
    await swim.stop();
  });

  it('has no listener left on its signal after a call that completes immediately', async () => {
    const swim = await start();
    const { signal } = new AbortController();
    const open = swim.query('q');
    expect(() => swim.query('q', '', { signal })).toThrow('limit of 1 open queries');
    await swim.stop();
    await expect(swim.leave({ signal })).rejects.toMatchObject({ code: 'SWIM_NOT_RUNNING' });
    expect(getEventListeners(signal, 'abort')).toEqual([]);
    expect((await open.next()).done).toBe(true);
  });
});
