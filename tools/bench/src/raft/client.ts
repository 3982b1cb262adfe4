/** The parent's handle on `client-program.ts`. */
import type { Remote } from '@cluster/programs';
import { killAll } from '../process/remotes.ts';
import type { RaftLoad, RaftLoadResult } from './client-program.ts';
import type { Cluster, Identities } from './clusters.ts';
import type { StoreName } from './rows.ts';

export class RaftClient {
  readonly process: Remote;
  readonly #identities: Identities;
  readonly #before: Remote;

  /** @param before the process with the `ClusterClient` of another checkout. */
  constructor(process: Remote, identities: Identities, before = process) {
    this.#before = before;
    this.process = process;
    this.#identities = identities;
  }

  /** Connects to a cluster, and waits until it has a leader. */
  async open(name: StoreName, cluster: Cluster): Promise<void> {
    const kind = name === 'before' ? 'ours' : name === 'leveldb-before' ? 'leveldb' : name;
    await this.#processOf(name).call('open', {
      name,
      kind,
      place: this.#identities['client'],
      servers: cluster.servers,
    });
    await cluster.leader();
  }

  run(load: RaftLoad): Promise<RaftLoadResult> {
    return this.#processOf(load.store).call('run', load);
  }

  stop(): Promise<void> {
    return killAll(new Set([this.process, this.#before]));
  }

  #processOf(store: string): Remote {
    return store === 'leveldb-before' ? this.#before : this.process;
  }
}
