/** Records a one-way partition in the trace, in the words of `status()`. The datagrams that prove it soon leave the trace's buffer. */
import { FailureLog, type FailureLogOptions } from '@cluster/core/support';
import { type Contacts, linkAdvice } from './link-diagnosis.ts';

/** When a partition heals, datagrams arrive for a moment before the probes succeed. */
const lastingMs = 4000;
const recordedEveryMs = 10_000;

export class OneWayWatch {
  readonly #options: FailureLogOptions;
  readonly #log: FailureLog;
  /** By peer that is heard but does not respond: when to record that next. */
  readonly #dueMs = new Map<string, number>();

  constructor(options: FailureLogOptions) {
    this.#options = options;
    this.#log = new FailureLog(options);
  }

  /** @param peers the voters to which this node has no connection. */
  check(peers: readonly string[], contacts: Contacts): void {
    const { clock, node } = this.#options;
    const nowMs = clock.nowMs();
    const heard = peers.filter((peer) => contacts(node, peer) === 'heard');
    for (const peer of this.#dueMs.keys()) if (!heard.includes(peer)) this.#dueMs.delete(peer);
    for (const peer of heard) {
      const dueMs = this.#dueMs.get(peer) ?? nowMs + lastingMs;
      this.#dueMs.set(peer, nowMs < dueMs ? dueMs : nowMs + recordedEveryMs);
      if (nowMs < dueMs) continue;
      const reason = linkAdvice(node, peer, contacts);
      this.#log.record({
        what: 'one-way partition',
        code: 'TRANSPORT_PEER_UNREACHABLE',
        nodeId: peer,
        reason,
      });
    }
  }
}
