// A durable key-value store in three processes, replicated by Raft over mTLS. The data in ./data survives restarts.
// npm install ../cluster/release/single/cluster-{core,raft,transport}-*.tgz
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { channelOver, startRaft } from '@cluster/raft/node';
import { startTransport } from '@cluster/transport/node';
const peers = { a: '127.0.0.1:17301', b: '127.0.0.1:17302', c: '127.0.0.1:17303' };
const [nodeId = 'a'] = process.argv.slice(2);
const children = nodeId === 'a' ? ['b', 'c'].map((id) => fork(import.meta.filename, [id])) : [];
const done = nodeId === 'a' ? children.map((child) => once(child, 'message')) : [once(process, 'disconnect')];
const encode = (value: unknown) => Buffer.from(JSON.stringify(value));
const decode = (bytes: Uint8Array) => JSON.parse(Buffer.from(bytes).toString());
let store = new Map<string, string>();
const stateMachine = {
  apply: (command: Uint8Array) => void store.set(...(decode(command) as [string, string])),
  snapshot: () => encode([...store]),
  restore: (bytes: Uint8Array) => (store = new Map(decode(bytes))),
};
await using transport = await startTransport({ nodeId, peers, tls: 'development' });
const options = { nodeId, voters: Object.keys(peers), dataDir: `data/${nodeId}`, proposalTimeoutMs: 60_000 };
await using raft = await startRaft({ ...options, channel: channelOver(transport), stateMachine });
const session = { clientId: await raft.openSession(), sequence: 1 }; // the write survives a leader change
await raft.propose(encode([nodeId, `hello from ${nodeId}`]), { session });
process.send?.('written');
await Promise.all(done);
if (nodeId === 'a') await raft.read().then(() => console.log(store.get('c'))); // → hello from c
for (const child of children) child.disconnect();
