/** The handlers of messages and sessions, and the jobs that run under a lock. */
import type { SessionHandler } from '@cluster/sessions';
import { KvDatabase } from '@cluster/transactions/testing';
import { expect } from 'vitest';
import { fail, hang, Nodes, tooManyBytes } from './nodes.ts';
import { outcome, resultIgnored, type Row, synchronous } from './table.ts';

const empty = new Uint8Array(0);

/** Node `a` sends a message to the handler at node `b`. */
function messageRow(kind: 'Custom' | 'Query'): Row {
  const custom = (body: Uint8Array) => ({ kind: 'Custom', topic: 'topic', body }) as const;
  const start = async (misbehave: (nodes: Nodes) => unknown) => {
    const nodes = await new Nodes(['a', 'b'], () => ({ database: new KvDatabase() })).ready({
      coordination: false,
    });
    const signals: AbortSignal[] = [];
    const responseOf = (body: Uint8Array) =>
      kind === 'Custom'
        ? custom(body)
        : ({ kind: 'QueryResult', columns: ['body'], rows: [[body]], rowsAffected: 0, nodeId: 'b' } as const);
    let next: () => unknown = () => misbehave(nodes);
    nodes.at('b').onMessage(kind, async (_message, _from, { signal }) => {
      signals.push(signal);
      return responseOf((await next()) as Uint8Array) as never;
    });
    const send = () =>
      nodes.a.sendMessage('b', kind === 'Custom' ? custom(empty) : { kind, sql: 'ADD x 1' }, {
        timeoutMs: 1000,
      });
    const error = await nodes.errorOf(
      send().then((response) => {
        if (response?.kind === 'QueryResult' && response.failure !== null)
          throw new Error(response.failure.message);
        return response;
      }),
    );
    const expectNextToWork = async (): Promise<void> => {
      next = () => Uint8Array.of(2);
      expect(await nodes.world.settle(send())).toMatchObject(responseOf(Uint8Array.of(2)));
    };
    return { nodes, error, signals, expectNextToWork };
  };
  return {
    call: `a ${kind} handler`,
    throws: outcome('the sender gets the error', async () => {
      const { error, expectNextToWork } = await start(fail);
      expect(error.message).toContain('store is down');
      await expectNextToWork();
    }),
    hangs: outcome('the sender times out, the signal aborts, and the node can leave', async () => {
      const { nodes, error, signals, expectNextToWork } = await start(hang);
      expect(error).toMatchObject({ code: expect.stringMatching(/TIMEOUT|DEADLINE/), stateChanged: true });
      await nodes.world.pass(1000);
      expect(signals[0]?.aborted).toBe(true);
      await expectNextToWork();
      await nodes.world.settle(Promise.allSettled([nodes.at('b').leave()]));
      expect(nodes.at('b').state).toBe('left');
    }),
    returnsLate: outcome('its response is dropped', async () => {
      const { nodes, error, expectNextToWork } = await start((all) =>
        all.after(1500, () => Uint8Array.of(1)),
      );
      expect(error.stateChanged).toBe(true);
      await nodes.world.pass(1000);
      await expectNextToWork();
    }),
    returnsTooMuch: outcome('the sender gets an error, and the handler is not called again', async () => {
      const { error, signals, expectNextToWork } = await start(() => new Uint8Array(tooManyBytes));
      expect(error.message).toMatch(/large|exceed|limit/);
      expect(signals).toHaveLength(1);
      await expectNextToWork();
    }),
  };
}

/** A session that counts its requests, and has handled one. */
async function counterSession() {
  const nodes = await new Nodes(['a']).ready();
  const bugs = {
    open: (): unknown => undefined,
    handler: (_plain: SessionHandler): Partial<SessionHandler> => ({}),
  };
  nodes.a.sessions.serve((_id, state) => {
    bugs.open();
    let [count = 0] = state ?? [];
    const plain: SessionHandler = { handle: () => Uint8Array.of(++count), save: () => Uint8Array.of(count) };
    const current = (): SessionHandler => ({ ...plain, ...bugs.handler(plain) });
    return {
      handle: (request, call) => current().handle(request, call),
      save: () => current().save?.() ?? empty,
      close: () => current().close?.(),
    };
  });
  const call = (id = 's', timeoutMs = 2000) => nodes.a.sessions.call(id, empty, { timeoutMs });
  await nodes.world.settle(call('s', 30_000));
  /** The response of the next request, without bugs. */
  const next = async (id = 's'): Promise<number | undefined> => {
    Object.assign(bugs, { open: () => undefined, handler: () => ({}) });
    return (await nodes.world.settle(call(id, 30_000)))[0];
  };
  return { nodes, bugs, call, next };
}

/** A request fails with this text, and the next one sees the state before it. */
const rolledBack = (
  expected: string,
  text: RegExp,
  bug: (plain: SessionHandler, nodes: Nodes) => Partial<SessionHandler>,
) =>
  outcome(`${expected}, and the next request sees the last saved state`, async () => {
    const { nodes, bugs, call, next } = await counterSession();
    bugs.handler = (plain) => bug(plain, nodes);
    expect((await nodes.errorOf(call())).line).toMatch(text);
    await nodes.world.pass(20_000);
    expect(await next()).toBe(2);
  });

async function endSession(close: (nodes: Nodes) => unknown) {
  const session = await counterSession();
  const { nodes, bugs } = session;
  bugs.handler = () => ({ close: () => close(nodes) });
  await nodes.world.settle(nodes.a.sessions.end('s'));
  return session;
}

async function singleton(firstRun: (nodes: Nodes) => unknown) {
  const nodes = await new Nodes(['a']).ready();
  const [signals, stop] = [[] as AbortSignal[], new AbortController()];
  const job = ({ signal }: { readonly signal: AbortSignal }): unknown =>
    signals.push(signal) === 1 && firstRun(nodes);
  const ended = nodes.a.locks.singleton('job', job, { signal: stop.signal });
  await nodes.until('the job runs', () => signals.length > 0);
  return { nodes, signals, stop, ended };
}

async function once(job: (nodes: Nodes) => unknown) {
  const nodes = await new Nodes(['a']).ready();
  const first = nodes.a.locks.once('job', 1, () => job(nodes), { timeoutMs: 10_000 });
  const isPending = await nodes.isPending(first, 11_000);
  expect(await nodes.world.settle(nodes.a.locks.once('job', 1, fail))).toMatchObject({ ran: false });
  return { nodes, first, isPending };
}

export const handlerRows: readonly Row[] = [
  messageRow('Custom'),
  messageRow('Query'),
  {
    call: 'the function that opens a session',
    throws: outcome('the call fails, and the next one opens the session', async () => {
      const { nodes, bugs, call, next } = await counterSession();
      bugs.open = fail;
      expect((await nodes.errorOf(call('new'))).message).toContain('store is down');
      expect(await next('new')).toBe(1);
    }),
    ...synchronous,
    returnsTooMuch: { impossible: 'its result is the handler, which is neither copied nor sent' },
  },
  {
    call: 'handle() of a session',
    throws: rolledBack('the caller gets the error', /store is down/, (plain) => ({
      handle: (...args) => (void plain.handle(...args), fail()),
    })),
    hangs: rolledBack('the call times out', /MANAGER_SESSION_TIMEOUT/, (plain) => ({
      handle: (...args) => (void plain.handle(...args), hang()),
    })),
    returnsLate: rolledBack('the call times out', /MANAGER_SESSION_TIMEOUT/, (plain, nodes) => ({
      handle: (...args) => nodes.after(15_000, () => plain.handle(...args)),
    })),
    returnsTooMuch: rolledBack('the call fails', /MANAGER_SESSION_FAILED/, (plain) => ({
      handle: (...args) => (void plain.handle(...args), new Uint8Array(65_537)),
    })),
  },
  {
    call: 'save() of a session',
    throws: rolledBack('the caller gets the error', /store is down/, () => ({ save: fail })),
    ...synchronous,
    returnsTooMuch: rolledBack('the call fails', /MANAGER_SESSION_FAILED/, () => ({
      save: () => new Uint8Array(65_537),
    })),
  },
  {
    call: 'close() of a session',
    throws: outcome('it is logged, and the session ends', async () => {
      const { nodes, next } = await endSession(fail);
      expect(nodes.log).toContain('session close() threw');
      expect(await next()).toBe(1);
    }),
    hangs: outcome('the session ends, and the node can leave', async () => {
      const { nodes, next } = await endSession(hang);
      expect(await next()).toBe(1);
      await nodes.world.settle(Promise.allSettled([nodes.a.leave()]));
      expect(nodes.a.state).toBe('left');
    }),
    returnsLate: outcome('it does not affect the next session with that ID', async () => {
      const { nodes, next } = await endSession(({ world }) => world.wait(5000));
      await next();
      await nodes.world.pass(6000);
      expect(await next()).toBe(2);
    }),
    returnsTooMuch: resultIgnored,
  },
  {
    call: 'the job of singleton()',
    throws: outcome('it is logged, and runs again', async () => {
      const { nodes, signals } = await singleton(fail);
      await nodes.until('it runs again', () => signals.length === 2, 5000);
      expect(nodes.log).toContain('store is down');
    }),
    hangs: outcome('it keeps the lock, and a leave aborts its signal and completes', async () => {
      const { nodes, signals } = await singleton(hang);
      await nodes.world.pass(20_000);
      expect(await nodes.world.settle(nodes.a.locks.tryAcquire('job'))).toBeNull();
      await nodes.world.settle(nodes.a.leave());
      expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
    }),
    returnsLate: outcome(
      'after its signal has aborted, the lock is released only when it returns',
      async () => {
        const { nodes, stop, ended } = await singleton(({ world }) => world.wait(10_000));
        stop.abort();
        expect(await nodes.isPending(ended, 5000)).toBe(true);
        expect(await nodes.world.settle(nodes.a.locks.holder('job'))).not.toBeNull();
        expect(await nodes.isPending(ended, 6000)).toBe(false);
        expect(await nodes.world.settle(nodes.a.locks.holder('job'))).toBeNull();
      },
    ),
    returnsTooMuch: resultIgnored,
  },
  {
    call: 'the job of once()',
    throws: outcome('the caller gets the error, and the key is used up', async () => {
      await expect((await once(fail)).first).rejects.toThrow('store is down');
    }),
    hangs: outcome('only its own caller waits, and the node can leave', async () => {
      const { nodes, isPending } = await once(hang);
      expect(isPending).toBe(true);
      await nodes.world.settle(nodes.a.leave());
    }),
    returnsLate: outcome(
      'the caller gets its result, because the timeout does not cover the job',
      async () => {
        const { nodes, first } = await once((all) => all.after(20_000, () => 'late'));
        expect(await nodes.world.settle(first)).toMatchObject({ ran: true, value: 'late' });
      },
    ),
    returnsTooMuch: outcome('the caller gets its result, which is neither stored nor sent', async () => {
      const large = new Uint8Array(tooManyBytes);
      expect(Object.values(await (await once(() => large)).first).includes(large)).toBe(true);
    }),
  },
];
