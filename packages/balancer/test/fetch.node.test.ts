import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { networkInterfaces } from 'node:os';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { VirtualClock } from '@cluster/sim';
import { describe, expect, it, onTestFinished } from 'vitest';
import { type FetchOptions, startBalancer, type StartBalancerOptions } from '../src/node.ts';

type Handler = (response: ServerResponse, request: IncomingMessage) => unknown;

/** Reads each request to its end, records it, and then calls the handler. */
async function serve(handler: Handler = (response) => response.end('ok'), host = '127.0.0.1') {
  const seen: { line: string; body: string; headers: IncomingMessage['headers'] }[] = [];
  const responses: ServerResponse[] = [];
  const server = createServer((request, response) => {
    const handle = (body: string): void => {
      seen.push({ line: `${request.method} ${request.url}`, body, headers: request.headers });
      responses.push(response);
      handler(response, request);
    };
    text(request).then(handle, () => {});
  });
  await once(server.listen(0, host), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  return { url: `http://${host === '::1' ? '[::1]' : host}:${port}`, seen, responses, server };
}

async function dead(host?: string): Promise<string> {
  const { url, server } = await serve(undefined, host);
  await once(server.close(), 'close');
  return url;
}

const status =
  (code: number, headers = {}): Handler =>
  (response) =>
    response.writeHead(code, headers).end(`status ${code}`);
const reset: Handler = (response) => response.destroy();
const streams: Handler = (response) => response.write('first');
const hangs: Handler = () => {};

/** `send` tries the first endpoint first. */
async function over(endpoints: readonly string[], options: StartBalancerOptions = {}) {
  const clock = new VirtualClock();
  const balancer = await startBalancer(
    { endpoints, strategy: 'round-robin', ...options },
    { clock, seed: 1 },
  );
  onTestFinished(() => balancer.stop());
  const send = (input: string | URL | Request, init?: FetchOptions) =>
    balancer.fetch(input, { preferred: endpoints.slice(0, 1), ...init });
  const inFlight = () => balancer.endpoints().map((one) => one.inFlight);
  const errors = () => balancer.endpoints().map((one) => one.errorStreak);
  return { balancer, clock, send, inFlight, errors };
}

const streamOf = (content: string) => new Blob([content]).stream();
const post = { method: 'POST', body: 'pay' };

describe('the URL', () => {
  it.each<[string | URL | Request, string]>([
    ['/a?b=1#c', '/api/a?b=1'],
    ['a/b', '/api/a/b'],
    ['', '/api/'],
    ['?a', '/api/?a'],
    ['//127.0.0.1:1/x', '/api//127.0.0.1:1/x'],
    ['\\\\127.0.0.1:1/x', '/api///127.0.0.1:1/x'],
    ['@127.0.0.1:1/x', '/api/@127.0.0.1:1/x'],
    ['/../%2e%2e/x', '/api/x'],
    ['https://127.0.0.1:1//127.0.0.1:2/x', '/api//127.0.0.1:2/x'],
    [new URL('http://127.0.0.1:1/a%2Fb'), '/api/a%2Fb'],
    [new Request('http://127.0.0.1:1/a?b'), '/api/a?b'],
  ])('%s stays below the endpoint', async (input, path) => {
    const { url, seen } = await serve();
    const { balancer } = await over([`${url}/api/`]);
    const standard: typeof fetch = balancer.fetch;
    const response = await standard(input);
    expect([response.url, await response.text(), seen[0]?.line]).toEqual([url + path, 'ok', `GET ${path}`]);
  });

  it.each(['data:,x', 'http://ann:secret@127.0.0.1:1/', undefined, {}])('%j is refused', async (input) => {
    const { send } = await over([await dead()]);
    await expect(send(input as string)).rejects.toMatchObject({
      code: 'BALANCER_ARGUMENT_INVALID',
      message: expect.not.stringContaining('secret'),
    });
  });

  it.each(['127.0.0.1:1', 'a', 'http://ann:secret@127.0.0.1:1'])(
    'needs more than the endpoint %s',
    async (nodeId) => {
      const { send, inFlight } = await over([nodeId]);
      await expect(send('/')).rejects.toMatchObject({
        code: 'BALANCER_ENDPOINT_INVALID',
        message: expect.not.stringContaining('secret'),
      });
      expect(inFlight()).toEqual([0]);
    },
  );

  const hasIpv6 = Object.values(networkInterfaces()).some((list) =>
    list?.some(({ address }) => address === '::1'),
  );
  it.runIf(hasIpv6)('may have an IPv6 address', async () => {
    const good = await serve(undefined, '::1');
    const { send } = await over([await dead('::1'), good.url]);
    expect((await send('/x', post)).url).toBe(`${good.url}/x`);
  });
});

describe('a retry', () => {
  it.each([
    ['GET', status(500)],
    ['HEAD', status(503)],
    ['put', reset],
    ['DELETE', status(502)],
    ['OPTIONS', reset],
  ])('follows a failed %s, with the Host of its own endpoint', async (method, handler) => {
    const [bad, good] = [await serve(handler), await serve()];
    const { send, errors } = await over([bad.url, good.url]);
    expect((await send('/', { method })).status).toBe(200);
    expect([errors(), good.seen[0]?.headers.host]).toEqual([[1, 0], new URL(good.url).host]);
  });

  it.each(['POST', 'PATCH'])(
    'never follows a %s that was sent, unless it is declared idempotent',
    async (method) => {
      const [cut, failing, good] = [await serve(reset), await serve(status(503)), await serve()];
      await expect((await over([cut.url, good.url])).send('/', { method })).rejects.toThrow('fetch failed');
      const { send, errors } = await over([failing.url, good.url]);
      expect([(await send('/', { method })).status, errors(), good.seen]).toEqual([503, [1, 0], []]);
      expect((await send('/', { method, idempotent: true })).status).toBe(200);
    },
  );

  const logical = 'http://127.0.0.1:1/';
  it.each<[string, () => [string | Request, RequestInit?], string | undefined]>([
    ['a string', () => ['/', post], '3'],
    ['a Request', () => [new Request(logical, post)], '3'],
    ['a stream', () => ['/', { ...post, body: streamOf('pay'), duplex: 'half' }], undefined],
    ['a Node stream', () => ['/', { ...post, body: Readable.from(['p', 'ay']), duplex: 'half' }], undefined],
    [
      'a streamed Request',
      () => [new Request(logical, { ...post, body: streamOf('pay'), duplex: 'half' })],
      undefined,
    ],
  ])('sends the POST of %s whole after a refused connection', async (_name, make, length) => {
    const good = await serve();
    const { send } = await over([await dead(), good.url]);
    await send(...make());
    expect(good.seen.map(({ line, body, headers }) => [line, body, headers['content-length']])).toEqual([
      ['POST /', 'pay', length],
    ]);
  });

  it('follows a POST whose TLS handshake has failed', async () => {
    const { url, seen } = await serve();
    const { send } = await over([url.replace('http', 'https'), url]);
    expect([(await send('/', post)).status, seen.length]).toEqual([200, 1]);
  });

  it('sends the body and headers as they were at the call', async () => {
    const [bad, good] = [await serve(status(500)), await serve()];
    const { send } = await over([bad.url, good.url]);
    const [bytes, form, headers] = [Buffer.from('one'), new FormData(), { 'x-n': '1' }];
    form.append('file', new Blob(['two']));
    const calls = [bytes, form].map((body) => send('/', { method: 'PUT', body, headers }));
    bytes.fill(0);
    form.delete('file');
    headers['x-n'] = '2';
    await Promise.all([...calls, send(new Request(logical, { method: 'PUT', body: 'three', headers }))]);
    expect(
      good.seen
        .map(({ body, headers }) => `${/one|two|three/.exec(body)?.[0]} ${String(headers['x-n'])}`)
        .sort(),
    ).toEqual(['one 1', 'three 2', 'two 1']);
  });

  it('never sends a stream that was read', async () => {
    const [bad, good] = [await serve(status(503)), await serve()];
    const { send } = await over([bad.url, good.url]);
    const init = { method: 'PUT', body: streamOf('all'), duplex: 'half' } as const;
    expect((await send('/', init)).status).toBe(503);
    await expect(send('/', init)).rejects.toThrow(TypeError);
    const request = new Request(logical, post);
    await send(request);
    await expect(send(request)).rejects.toThrow(TypeError);
    expect([bad.seen.length, good.seen]).toEqual([2, []]);
  });

  it('ends with the last 5xx response, and closes the connections of the others', async () => {
    const endless = await serve((response) => response.writeHead(500).write('first'));
    const last = await serve(status(503));
    for (const other of [last.url, await dead()]) {
      const { send, errors, inFlight } = await over(
        other === last.url ? [endless.url, other] : [last.url, other],
      );
      const response = await send('/');
      expect([response.status, await response.text(), errors(), inFlight()]).toEqual([
        503,
        'status 503',
        [1, 1],
        [0, 0],
      ]);
    }
    await expect.poll(() => endless.responses[0]?.closed).toBe(true);
  });

  it('stops going to an endpoint whose 5xx responses eject it', async () => {
    const [bad, good] = [await serve(status(500)), await serve()];
    const { balancer } = await over([bad.url, good.url]);
    for (let i = 0; i < 60; i++) expect(await (await balancer.fetch('/')).text()).toBe('ok');
    expect(balancer.endpoints().map(({ state }) => state)).toEqual(['ejected', 'healthy']);
  });

  it('finds whichever endpoint recovers first from an outage', async () => {
    let up = -1;
    const servers = await Promise.all(
      [0, 1].map((n) => serve((response) => (n === up ? response.end() : response.destroy()))),
    );
    for (const first of [0, 1]) {
      const { balancer } = await over(
        servers.map(({ url }) => url),
        { strategy: 'adaptive' },
      );
      up = -1;
      for (let i = 0; i < 15; i++) await expect(balancer.fetch('/')).rejects.toThrow('fetch failed');
      up = first;
      for (let i = 0; i < 5; i++) expect((await balancer.fetch('/')).status).toBe(200);
    }
  });
});

describe('an error of the caller', () => {
  const broken = async function* () {
    yield new Uint8Array(1);
    throw Object.assign(new Error('disk'), { code: 'EIO' });
  };
  it.each<[string, () => RequestInit]>([
    ['a GET with a body', () => ({ body: 'x' })],
    ['an invalid header', () => ({ headers: { 'a b': 'c' } })],
    ['an unsupported header', () => ({ headers: { expect: '100-continue' } })],
    ['a wrong length', () => ({ method: 'PUT', body: 'x', headers: { 'content-length': '5' } })],
    ['a failing upload', () => ({ method: 'PUT', body: broken(), duplex: 'half' })],
    ['a forbidden redirect', () => ({ redirect: 'error' })],
  ])('such as %s does not count against an endpoint', async (_name, init) => {
    const [one, other] = [await serve(status(302, { location: '/' })), await serve()];
    const { send, errors, inFlight } = await over([one.url, other.url]);
    await expect(send('/', init())).rejects.toThrow(TypeError);
    expect([errors(), inFlight(), other.seen]).toEqual([[0, 0], [0, 0], []]);
  });

  it('such as an abort rejects with its reason, and is not retried', async () => {
    const [controller, reason] = [new AbortController(), new Error('enough')];
    const [one, other] = [await serve(() => controller.abort(reason)), await serve()];
    const { send, errors, inFlight } = await over([one.url, other.url]);
    const { signal } = controller;
    await expect(send(new Request(one.url, { signal }), { attemptTimeoutMs: 50 })).rejects.toBe(reason);
    await expect(send('/', { signal })).rejects.toBe(reason);
    expect([errors(), inFlight(), one.seen.length, other.seen]).toEqual([[0, 0], [0, 0], 1, []]);
  });

  it('such as a misspelt option, no endpoint or a stopped balancer has a code', async () => {
    const { balancer } = await over([]);
    const codeOf = (init?: object) =>
      balancer.fetch('/', init).catch((error: { code: string }) => error.code);
    expect(await codeOf({ sessionID: 'a' })).toBe('BALANCER_ARGUMENT_INVALID');
    expect(await codeOf({ signal: null, priority: 'high' })).toBe('BALANCER_NO_ENDPOINT');
    await balancer.stop();
    expect(await codeOf()).toBe('BALANCER_STOPPED');
  });
});

describe('a request is in flight', () => {
  it.each<
    [
      string,
      (server: ServerResponse, reader: ReadableStreamDefaultReader, abort: () => void) => unknown,
      number,
    ]
  >([
    ['ends', (server) => server.end(), 0],
    ['is cut', (server) => server.destroy(), 1],
    ['is cancelled', (_server, reader) => reader.cancel(), 0],
    ['is aborted', (_server, _reader, abort) => abort(), 0],
  ])('for hours, until its body %s', async (_name, end, errorCount) => {
    const { url, responses } = await serve(streams);
    const { send, clock, errors, inFlight } = await over([url]);
    const controller = new AbortController();
    const { body } = await send('/', { signal: controller.signal, attemptTimeoutMs: 100 });
    const reader = (body as ReadableStream).getReader();
    await reader.read();
    clock.advance(7_200_000);
    responses[0]?.write('more');
    expect([(await reader.read()).done, inFlight()]).toEqual([false, [1]]);
    await end(responses[0] as ServerResponse, reader, () => controller.abort());
    await reader.read().catch(() => {});
    await expect.poll(inFlight).toEqual([0]);
    expect(errors()).toEqual([errorCount]);
  });

  it('until a clone is read', async () => {
    const { send, inFlight } = await over([(await serve()).url]);
    const response = await send('/');
    const clone = response.clone();
    expect([inFlight(), clone.url, await clone.text()]).toEqual([[1], response.url, 'ok']);
    await expect.poll(inFlight).toEqual([0]);
    expect(await response.text()).toBe('ok');
  });

  it('for a second if its body is not read, which stays readable', async () => {
    const { send, clock, inFlight } = await over([(await serve()).url]);
    const response = await send('/');
    clock.advance(500);
    await send('/');
    clock.advance(499);
    expect(inFlight()).toEqual([2]);
    clock.advance(1);
    expect(inFlight()).toEqual([1]);
    clock.advance(500);
    expect([inFlight(), await response.text()]).toEqual([[0], 'ok']);
  });

  it.each([
    ['HEAD', 200],
    ['GET', 204],
    ['GET', 304],
    ['POST', 201],
  ])('only until the headers of a %s with an empty %i', async (method, code) => {
    const { url } = await serve((response) => Object.assign(response, { statusCode: code }).end());
    const { send, inFlight } = await over([url]);
    expect([(await send('/', { method })).status, inFlight()]).toEqual([code, [0]]);
  });

  it('until its attempt times out, which closes the connection', async () => {
    const [frozen, good] = [await serve(hangs), await serve()];
    const { send, clock, errors } = await over([frozen.url, good.url]);
    const calls = Promise.allSettled(
      ['GET', 'POST'].map((method) => send('/', { method, attemptTimeoutMs: 100 })),
    );
    await expect.poll(() => frozen.seen.length).toBe(2);
    clock.advance(100);
    expect(await calls).toMatchObject([
      { value: { status: 200 } },
      { reason: { code: 'BALANCER_ATTEMPT_TIMEOUT' } },
    ]);
    expect(errors()).toEqual([2, 0]);
    await expect.poll(() => frozen.responses.map(({ closed }) => closed)).toEqual([true, true]);
  });
});

describe('a redirect', () => {
  it.each(
    [301, 302, 303, 307, 308].flatMap((code) => ['POST', 'PATCH'].map((method) => [code, method] as const)),
  )('%i of a %s is followed as by the global fetch', async (code, method) => {
    const other = await serve();
    const { url, seen } = await serve((response, request) =>
      request.url === '/done'
        ? response.end()
        : status(code, { location: request.url === '/here' ? 'done' : other.url })(response, request),
    );
    const { send } = await over([url]);
    const init = { method, body: 'pay', headers: { authorization: 'a', cookie: 'b', 'content-type': 'c' } };
    for (const [path, last] of [
      ['/here', seen],
      ['/there', other.seen],
    ] as const) {
      const show = (response: Response) => [
        response.url,
        response.redirected,
        response.clone().redirected,
        last.at(-1),
      ];
      expect(show(await send(path, init))).toEqual(show(await fetch(url + path, init)));
    }
    expect((await send('/here', { ...init, redirect: 'manual' })).status).toBe(code);
  });

  it('never makes a POST look unsent', async () => {
    const dying = await serve((response) => {
      dying.server.close();
      response.writeHead(303, { location: '/receipt', connection: 'close' }).end();
    });
    const good = await serve();
    const { send } = await over([dying.url, good.url]);
    await expect(send('/', post)).rejects.toMatchObject({ cause: { code: 'ECONNREFUSED' } });
    expect(good.seen).toEqual([]);
  });

  it.each(['GET', 'POST'])(
    'of a %s to a broken server does not count against the endpoint',
    async (method) => {
      const [failing, gone] = [await serve(status(500)), await dead()];
      const { url } = await serve((response, request) =>
        status(302, { location: request.url === '/' ? failing.url : gone })(response, request),
      );
      const { send, errors, inFlight } = await over([url]);
      expect((await send('/', { method })).status).toBe(500);
      await expect(send('/gone', { method })).rejects.toThrow('fetch failed');
      expect([errors(), inFlight()]).toEqual([[0], [0]]);
    },
  );
});

it('keeps a session on one endpoint, and balances requests with an empty ID', async () => {
  const { balancer } = await over([(await serve()).url, (await serve()).url]);
  const endpointsOf = async (sessionId: string) =>
    new Set(
      await Promise.all(
        Array.from({ length: 6 }, async () => (await balancer.fetch('/', { sessionId })).url),
      ),
    ).size;
  expect([await endpointsOf('ann'), await endpointsOf('')]).toEqual([1, 2]);
});
