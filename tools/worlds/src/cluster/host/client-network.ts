/** Replaces the TLS sockets, certificates and DNS under `ClusterClient.connect()`. A certificate is the name of its client. */
import type { Address } from '@cluster/core';
import { SimulatedStreams } from '@cluster/manager/internal';
import { Transport, type TransportConfigInput } from '@cluster/transport';
import { ambient, facility } from './ambient.ts';

type TransportPorts = ConstructorParameters<typeof Transport>[1];

export const loadTls = async (tls: object): Promise<object> => tls;
export const hasFiles = (): boolean => false;
export const identityIn = ({ cert }: { readonly cert: string }): object => ({ role: 'client', id: cert });

export async function discoverNodes(
  _names: readonly string[],
  { onFound }: { readonly onFound: (nodeId: string, address: Address) => void },
): Promise<void> {
  for (const [nodeId, address] of facility('network').resolve()) onFound(nodeId, address);
}

export function startTransport(
  { tls: _tls, ...config }: TransportConfigInput & { readonly tls: object },
  ports: TransportPorts,
): Promise<Transport> {
  const { clock, entropy } = ambient.host();
  const { clusterName, nodeId } = config;
  const streams = new SimulatedStreams({
    clock,
    streams: facility('network').streams,
    nodeId,
    clusterName,
    role: 'client',
  });
  return new Transport(config, {
    ...ports,
    clock,
    streams,
    seed: entropy.u32(),
    bootId: String(entropy.u32()),
  }).start();
}
