import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { MetricsRegistry, silentLogger } from '@cluster/core';
import { toPromise } from '@cluster/core/support';
import { rejection, until } from '@cluster/sim/testing';
import { startTransport } from '@cluster/transport/node';
import { expect, it, onTestFinished } from 'vitest';
import { messengerComponent } from '../../../src/network/messaging/transport-adapter.ts';
import type { SendOptions } from '../../../src/network/messaging/ports.ts';
import { createAuthority, issueNodeCertificate } from '../../../src/node/authority.ts';

const host = '127.0.0.1';
const nothing = new Uint8Array(0);

it.each(['promise', 'callback'])(
  'a request by %s ends when its caller aborts or, if it must fail fast, its peer is lost',
  async (way) => {
    const authority = await createAuthority();
    const ports = new Map<string, number>();
    const directory = { lookup: (id: string) => ({ host, port: ports.get(id) ?? 1 }) };
    /** The handlers that have not answered. */
    const held: { readonly signal: AbortSignal; readonly answer: () => void }[] = [];
    const start = async (nodeId: string) => {
      const names = { clusterName: 'prod', nodeId };
      const tls = await issueNodeCertificate(authority, names);
      const config = { ...names, tls, bind: { host, port: 0 }, drainTimeoutMs: 100 };
      const transport = await startTransport(config, { directory, logger: silentLogger });
      onTestFinished(() => transport.stop());
      transport.handle(64, (_, { signal }) => new Promise<void>((answer) => held.push({ signal, answer })));
      ports.set(nodeId, transport.local.port);
      return transport;
    };
    const [n1, n2] = [await start('n1'), await start('n2'), await start('n3')];
    const sockets: Socket[] = [];
    const cable = createServer((near) => {
      const far = connect(n2.local.port, host);
      for (const socket of [near, far]) sockets.push(socket.on('error', () => undefined));
      near.pipe(far).pipe(near);
    });
    await once(cable.listen(0, host), 'listening');
    onTestFinished(() => void cable.close());
    ports.set('n2', (cable.address() as AddressInfo).port);

    const messenger = messengerComponent(n1, new MetricsRegistry(), {});
    const request = (to: string, options: SendOptions): Promise<Uint8Array> =>
      way === 'promise'
        ? messenger.request(to, 64, nothing, options)
        : toPromise((done) => messenger.direct?.request(to, 64, nothing, options, done));
    const fast = rejection(request('n2', { failFast: true }));
    const patient = request('n2', {});
    const elsewhere = request('n3', { failFast: true });
    await until(() => held.length === 3);
    for (const socket of sockets) socket.destroy();
    expect(await fast).toMatchObject({ code: 'MANAGER_PEER_LOST', fault: 'environment', retry: 'unsafe' });
    for (const { answer } of held.splice(0)) answer();
    expect(await Promise.all([patient, elsewhere])).toEqual([nothing, nothing]);

    const abort = new AbortController();
    const options = { failFast: true, signal: abort.signal };
    const aborted = rejection(request('n3', options));
    await until(() => held.length === 1);
    abort.abort('enough');
    expect(await aborted).toMatchObject({ code: 'TRANSPORT_ABORTED', cause: 'enough', retry: 'unsafe' });
    await until(() => held[0]?.signal.aborted === true);
    const late = rejection(request('n3', options));
    expect(await late).toMatchObject({ code: 'TRANSPORT_ABORTED', cause: 'enough', retry: 'safe' });
  },
);
