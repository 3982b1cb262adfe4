/** A client of a cluster on other machines, from the options of a command. */
import { statSync } from 'node:fs';
import { ClusterError } from '@cluster/core';
import { readJsonFile } from '@cluster/core/node/support';
import { describeError } from '@cluster/core/support';
import type { ClusterClient } from '@cluster/manager/node';
import { usageError } from './usage.ts';

export interface RemoteOptions {
  readonly cluster: string;
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** @param nodes each as `id=host:port`. */
export async function connect(nodes: readonly string[], options: RemoteOptions): Promise<ClusterClient> {
  const { cluster: clusterName, ca, cert, key } = options;
  const addresses = nodes.map(parseNode);
  const { ClusterClient } = await import('@cluster/manager/node');
  return ClusterClient.connect({ clusterName, tls: { ca, cert, key }, nodes: addresses });
}

/** Whether the value of `--cluster` is a connection file rather than a cluster name. */
export const isConnectionFile = (value: string): boolean =>
  /[\\/]|\.json$/.test(value) || statSync(value, { throwIfNoEntry: false })?.isFile() === true;

/** @param path a JSON file with `clusterName`, `tls` and `nodes`, as `ClusterClient.connect()` takes them. */
export async function connectByFile(path: string): Promise<ClusterClient> {
  const { clusterName, tls, nodes } = await readConnectionFile(path);
  const { ClusterClient } = await import('@cluster/manager/node');
  return ClusterClient.connect({ clusterName, tls, nodes } as ConnectOptions);
}

type ConnectOptions = Parameters<typeof ClusterClient.connect>[0];

async function readConnectionFile(path: string): Promise<Partial<ConnectOptions>> {
  try {
    return { ...((await readJsonFile(path)) as Partial<ConnectOptions>) };
  } catch (cause) {
    throw new ClusterError({
      code: 'SQL_CLUSTER_FILE_UNREADABLE',
      fault: 'caller',
      message: `Cannot read the connection file ${path}: ${describeError(cause)}.`,
      advice:
        'Pass a JSON file with `clusterName`, `tls` and `nodes`. `demo --keep` writes one while it runs.',
      cause,
    });
  }
}

function parseNode(text: string): { readonly nodeId: string; readonly address: string } {
  const at = text.indexOf('=');
  if (at < 1) throw usageError(`Invalid node '${text}': expected id=host:port, such as n1=10.0.0.1:7947`);
  return { nodeId: text.slice(0, at), address: text.slice(at + 1) };
}
