/** What a node gives up when it starts to drain its handlers, so that a new process can take its name and its ports meanwhile. */
import type { Closers } from './closing.ts';
import type { ManagerConfig } from '../base/config.ts';
import type { MemberDirectory } from '../network/membership/directory.ts';
import type { MessengerComponent } from '../network/messaging/ports.ts';

interface Stoppable {
  stop(): Promise<void>;
}

interface DrainingNode {
  readonly config: ManagerConfig;
  readonly closers: Closers;
  readonly directory: MemberDirectory;
  /** Whether the node is a member of a Raft group, whose messages it must still receive. */
  readonly hasReplica: boolean;
  readonly messenger: MessengerComponent;
  readonly swim: Stoppable;
  readonly transport: Stoppable;
  /** Of the transport. */
  readonly engine: { stopListening(): void; hold(): () => void };
}

export function yieldToSuccessor(node: DrainingNode): void {
  const { closers, config, directory, engine, hasReplica, messenger, swim, transport } = node;
  // The process that connects last wins, so this one would displace a successor at a node that has no session with it.
  const met = new Set(directory.nodes.filter((id) => messenger.isConnected(id)));
  messenger.onPeer(({ up, peer }) => {
    if (!up && !messenger.isConnected(peer)) met.delete(peer);
  });
  directory.isDialable = (id) => met.has(id);

  // The successor of a stored replica waits for the data directory anyway. The quorum lease of a replica needs gossip.
  if (hasReplica && (config.dataDir !== undefined || config.quorum !== undefined)) return;
  closers.membership = stopNow(swim);
  if (hasReplica) return engine.stopListening();

  // The transport's own drain makes the peers keep this process beside its successor. It would not wait for a message to the node itself.
  const release = engine.hold();
  const stopped = stopNow(transport);
  closers.messenger = () => (release(), stopped());
}

/** @returns the closer of the part, which waits for the stop and reports its error. */
function stopNow(part: Stoppable): () => Promise<void> {
  const stopped = part.stop();
  stopped.catch(() => undefined);
  return () => stopped;
}
