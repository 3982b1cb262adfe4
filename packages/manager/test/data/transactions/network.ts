/** Nodes whose messages arrive immediately, with all transaction code as in production. */
import { type Reconciler, MemoryStore, RecordsView } from '@cluster/leases';
import { formatRecord } from '@cluster/leases/support';
import { FakeLease } from '@cluster/leases/testing';
import { ManualClock, settle } from '@cluster/sim/testing';
import { type Participant, Transactions } from '@cluster/transactions';
import { era } from '@cluster/transactions/testing';
import type { ByteHandler } from '../../../src/network/messaging/ports.ts';
import { NodeTransactions } from '../../../src/data/transactions/node-transactions.ts';
import { managerError } from '../../../src/base/errors.ts';
import { MessageCodec } from '../../../src/network/messaging/codec.ts';
import { Dispatcher } from '../../../src/network/messaging/dispatcher.ts';
import { FakeMessenger } from '../../fakes.ts';

export interface NetworkNode {
  readonly name: string;
  readonly messenger: FakeMessenger;
  readonly lease: FakeLease;
  readonly records: RecordsView;
  readonly node: NodeTransactions;
  readonly transactions: Transactions;
  readonly reconcilers: Reconciler[];
  readonly settled: string[];
}

export class Network {
  readonly clock = new ManualClock();
  readonly store = new MemoryStore();
  readonly nodes = new Map<string, NetworkNode>();
  /** Unreachable nodes. */
  readonly cut = new Set<string>();

  constructor() {
    const put = [formatRecord.put('', { version: 1, era })];
    this.store.controlStore().commit({ if: [], put, remove: [] }, () => undefined);
  }

  async add(
    name: string,
    participants: Readonly<Record<string, Participant>> = {},
    timeoutMs = 5000,
  ): Promise<NetworkNode> {
    const { clock, store } = this;
    const messenger = new FakeMessenger();
    messenger.requestPlan = (to, typeId, bytes) => this.#carry(name, to, typeId, bytes);
    const dispatcher = new Dispatcher(new MessageCodec(), clock, () => undefined);
    dispatcher.bind(messenger);
    const controlStore = store.controlStore();
    const lease = new FakeLease(name, controlStore, clock);
    const records = new RecordsView({
      controlStore,
      clock,
      onUnreadable: (error) => {
        throw error;
      },
    });
    records.start();
    const reconcilers: Reconciler[] = [];
    const settled: string[] = [];
    const node = new NodeTransactions({
      membership: { member: () => undefined },
      nodeId: name,
      clock,
      wallClock: clock,
      tracer: undefined,
      coordination: {
        controlStore,
        records,
        lease,
        addReconciler: (reconciler) => void reconcilers.push(reconciler),
      },
      messenger,
      dispatcher,
      participants,
      shards: [],
      replicas: {
        assertUnfenced: () => undefined,
        locate: () => ({ candidates: () => [], failed: () => undefined }),
      } as never,
      timeoutMs,
      onSettled: ({ participant }, outcome) => void settled.push(`${participant} ${outcome}`),
      onBug: (error) => {
        throw error;
      },
    });
    node.start();
    const made = {
      name,
      messenger,
      lease,
      records,
      node,
      reconcilers,
      settled,
      transactions: new Transactions(() => node.parts),
    };
    this.nodes.set(name, made);
    for (const other of this.nodes.values())
      if (other !== made) {
        other.messenger.connected.add(name);
        messenger.connected.add(other.name);
      }
    await settle();
    return made;
  }

  /** The process is gone, and every node notices the lost connection. */
  crash(name: string): void {
    this.cut.add(name);
    this.nodes.get(name)?.node.stop();
    for (const { messenger } of this.nodes.values()) messenger.tell(false, name);
  }

  async #carry(from: string, to: string, typeId: number, bytes: Uint8Array): Promise<Uint8Array> {
    const handler: ByteHandler | undefined = this.nodes.get(to)?.messenger.handlers.get(typeId);
    if (handler === undefined || this.cut.has(to) || this.cut.has(from))
      throw managerError('MANAGER_PEER_LOST', `${to} does not answer.`);
    const { signal } = new AbortController();
    return (await handler(bytes, { from, role: 'node', signal })) ?? new Uint8Array(0);
  }
}
