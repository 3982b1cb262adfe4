/** Probes a host by opening a TCP connection. */
import { createConnection } from 'node:net';
import { ClusterError } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import type { Prober } from '../ports.ts';
import { connectingProber, hostInvalid } from './connecting-prober.ts';

/**
 * Peers are `host:port`, or `[address]:port` for IPv6. The round trip is the time to connect, without the DNS lookup. The timeout defaults
 * to that of the monitor.
 */
export function tcpProber({ timeoutMs }: { readonly timeoutMs?: number | undefined } = {}): Prober {
  return connectingProber(timeoutMs, (peer) => {
    const [host, port] = parseHost(peer);
    return {
      host,
      step: 'connection',
      error: (cause) => unreachable(peer, cause),
      open: (lookup, { succeed, fail }) =>
        createConnection({ host, port, noDelay: true, lookup }).on('error', fail).once('connect', succeed),
    };
  });
}

/** @throws ClusterError `HEALTH_HOST_INVALID`. */
export function parseHost(peer: string): readonly [host: string, port: number] {
  const match = /^(?:\[([^\]]+)\]|([^:]+)):(\d{1,5})$/.exec(peer);
  const [host, port] = [match?.[1] ?? match?.[2], Number(match?.[3])];
  if (host !== undefined && port > 0 && port < 65_536) return [host, port];
  throw hostInvalid(peer);
}

const unreachable = (peer: string, cause: unknown): ClusterError =>
  new ClusterError({
    code: 'HEALTH_UNREACHABLE',
    fault: 'environment',
    message: `Cannot connect to ${peer}: ${describeError(cause).replace(/\.$/, '')}.`,
    advice: 'Check that it is running, and that no firewall blocks the port.',
    cause,
  });
