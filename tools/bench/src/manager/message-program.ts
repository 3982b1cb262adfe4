/** One end of the case `messages`. It has a manager, a transport of its own and a bare TLS socket, and counts the bytes that they receive. */
import { once } from 'node:events';
import { connect, createServer } from 'node:tls';
import { type Address, formatAddress, silentLogger } from '@cluster/core';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { serveParent, startAndJoin } from '@cluster/programs/child';
import { startTransport } from '@cluster/transport/node';
import { closedLoop, type Throughput } from '../measure.ts';
import type { Credentials } from '../transport/contender.ts';
import { listening, tlsOptions } from '../transport/contenders/raw.ts';

export type Sender = 'manager' | 'transport' | 'socket';

export interface Identity {
  readonly nodeId: string;
  readonly clusterName: string;
  readonly tls: Credentials;
}

export interface Receiver {
  readonly nodeId: string;
  readonly gossip: string;
  readonly transport: Address;
  readonly socket: Address;
}

export interface Load {
  readonly bytes: number;
  readonly inFlight: number;
  /** Whether each response repeats its request. Otherwise it is empty. A socket has no responses. */
  readonly echoes: boolean;
}

export interface SendOrder extends Load {
  readonly sender: Sender;
  readonly runMs: number;
}

const types = { empty: 64, echo: 65 };
const empty = new Uint8Array();
let receivedBytes = 0;
let senders: Readonly<Record<Sender, (body: Uint8Array, echoes: boolean) => Promise<unknown>>> | null = null;

async function start(identity: Identity, receiver: Receiver | null) {
  const { clusterName, nodeId, tls } = identity;
  const manager = await ClusterNetworkManager.create({ ...identity, logger: silentLogger });
  const { gossip } = await startAndJoin(manager, receiver === null ? [] : [receiver.gossip]);
  const transport = await startTransport(
    { nodeId, clusterName, tls, bind: { host: '127.0.0.1', port: 0 } },
    { directory: { lookup: () => receiver?.transport } },
  );
  return { gossip: formatAddress(gossip), manager, transport };
}

async function receive(identity: Identity): Promise<Receiver> {
  const { gossip, manager, transport } = await start(identity, null);
  const count = ({ length }: Uint8Array): void => void (receivedBytes += length);
  manager.onMessage('Custom', (message) => {
    count(message.body);
    return message.topic === 'echo' ? message : undefined;
  });
  transport.handle(types.empty, (body) => (count(body), empty));
  transport.handle(types.echo, (body) => (count(body), body));
  const options = { ...tlsOptions(identity.tls), requestCert: true, rejectUnauthorized: true };
  const { address } = await listening(createServer(options, (socket) => socket.on('data', count)));
  return { nodeId: identity.nodeId, gossip, transport: transport.local, socket: address };
}

async function connectTo([identity, receiver]: readonly [Identity, Receiver]): Promise<void> {
  const { manager, transport } = await start(identity, receiver);
  const socket = connect({
    ...tlsOptions(identity.tls),
    ...receiver.socket,
  });
  await once(socket, 'secureConnect');
  const to = receiver.nodeId;
  senders = {
    manager: (body, echoes) =>
      manager.sendMessage(to, { kind: 'Custom', topic: echoes ? 'echo' : 'rows', body }),
    transport: (body, echoes) => transport.request(to, echoes ? types.echo : types.empty, body),
    socket: (body) => new Promise((resolve) => void socket.write(body, resolve)),
  };
}

function send({ bytes, echoes, inFlight, runMs, sender }: SendOrder): Promise<Throughput> {
  if (senders === null) throw new Error('The sender is not connected.');
  const [sendOne, body] = [senders[sender], new Uint8Array(bytes).fill(7)];
  return closedLoop(inFlight, runMs, () => sendOne(body, echoes));
}

serveParent({ receive, connectTo, send, receivedBytes: () => receivedBytes });
