/** Whether nodes support a feature, which they show by handling an empty message. Safety must not depend on the result. */
import type { NodeContext } from '../../base/context.ts';
import { type ControlMessage, handleControl } from './control.ts';
import { tryControl } from './peer-support.ts';
import type { MessengerComponent } from './ports.ts';

type Probe = ControlMessage<void, void, '0.6' | '0.7'>;

export class UniversalSupport {
  readonly #context: Pick<NodeContext, 'config' | 'nodeId'>;
  readonly #messenger: MessengerComponent;
  readonly #probe: Probe;
  /** Valid until the connection changes, as it does when a node is upgraded. */
  readonly #byPeer = new Map<string, Promise<boolean>>();
  readonly #outdated = new Set<string>();

  constructor(context: Pick<NodeContext, 'config' | 'nodeId'>, messenger: MessengerComponent, probe: Probe) {
    this.#context = context;
    this.#messenger = messenger;
    this.#probe = probe;
    handleControl(messenger, probe, () => undefined);
    messenger.onPeer(({ peer }) => void this.#byPeer.delete(peer));
  }

  /** An unreachable node does not count: otherwise one failed node would disable the feature. */
  async among(nodes: readonly string[]): Promise<boolean> {
    const peers = nodes.filter((id) => id !== this.#context.nodeId && this.#messenger.isConnected(id));
    return (await Promise.all(peers.map((id) => this.#byPeer.get(id) ?? this.#ask(id)))).every(Boolean);
  }

  /** Whether the node lacked the feature when it last responded. It may be down now. */
  wasOutdated(nodeId: string): boolean {
    return this.#outdated.has(nodeId);
  }

  #ask(peer: string): Promise<boolean> {
    const call = { timeoutMs: Math.ceil(this.#context.config.attemptTimeoutMs / 4), failFast: true };
    const response = tryControl(this.#messenger, peer, this.#probe, undefined, call).then(({ type }) => {
      if (type === 'failed') this.#byPeer.delete(peer);
      else if (type === 'unsupported') this.#outdated.add(peer);
      else this.#outdated.delete(peer);
      return type !== 'unsupported';
    });
    this.#byPeer.set(peer, response);
    return response;
  }
}
