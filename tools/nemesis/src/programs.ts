/** The programs of a run, bundled from the sources. */
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bundle } from '@cluster/programs';

export interface Programs {
  readonly node: string;
  readonly client: string;
  /** A node and the clients of a cluster of managers. */
  readonly manager: string;
  readonly sessionClients: string;
  readonly sqlClient: string;
  /** A node of a SQL cluster, with its clients. */
  readonly sqlNode: string;
  /** A SQL node with all its ports open. */
  readonly overloadNode: string;
  /** The threads of the databases. */
  readonly sqlWorker: string;
  readonly checkHistory: string;
}

const source = (name: string): string => fileURLToPath(new URL(`./${name}`, import.meta.url));

export async function bundlePrograms(outdir: string): Promise<Programs> {
  // The native engine of the database is loaded from where it is installed.
  const engine = '@photostructure/sqlite';
  const installed = dirname(createRequire(import.meta.url).resolve(`${engine}/package.json`));
  const {
    node,
    client,
    manager,
    'session-clients': sessionClients,
    'sql-client': sqlClient,
    'sql-node': sqlNode,
    'overload-node': overloadNode,
    'sql-worker': sqlWorker,
    'check-history': checkHistory,
  } = await bundle({
    programs: {
      node: source('programs/node-program.ts'),
      client: source('programs/client-program.ts'),
      manager: source('managers/node-program.ts'),
      'session-clients': source('managers/client-program.ts'),
      'sql-client': source('managers/sql-client-program.ts'),
      'sql-node': source('sql/node-program.ts'),
      'overload-node': source('overload/node-program.ts'),
      'sql-worker': source('managers/sql-worker.ts'),
      'check-history': source('programs/check-history-program.ts'),
    },
    outdir,
    outside: { [engine]: join(installed, 'dist/index.mjs') },
  });
  return { node, client, manager, sessionClients, sqlClient, sqlNode, overloadNode, sqlWorker, checkHistory };
}
