/** The parent's handle on `client-program.ts`. */
import type { Remote } from '@cluster/programs';
import type { RaftLoad, RaftLoadResult } from './client-program.ts';
import type { Cluster, Identities } from './clusters.ts';
import type { StoreName } from './rows.ts';

export class RaftClient {
  readonly process: Remote;
  readonly #identities: Identities;

  constructor(process: Remote, identities: Identities) {
    this.process = process;
    this.#identities = identities;
  }

  /** Connects to a cluster, and waits until it has a leader. */
  async open(name: StoreName, cluster: Cluster): Promise<void> {
    const kind = name === 'before' ? 'ours' : name;
    await this.process.call('open', {
      name,
      kind,
      place: this.#identities['client'],
      servers: cluster.servers,
    });
    await cluster.leader();
  }

  run(load: RaftLoad): Promise<RaftLoadResult> {
    return this.process.call('run', load);
  }
}
