/** Probes a host by opening a TCP connection. */
import { createConnection, isIP, type LookupFunction, type Socket } from 'node:net';
import { ClusterError, describeError } from '@cluster/core';
import { systemClock } from '@cluster/core/node';
import type { Prober } from '../ports.ts';
import { HostAddresses } from './host-addresses.ts';

/** Peers are `host:port`, or `[address]:port` for IPv6. The round trip is the time to connect, without the DNS lookup. */
export function tcpProber({ timeoutMs = 2000 }: { readonly timeoutMs?: number } = {}): Prober {
  const names = new HostAddresses();
  return {
    probe(peer, done) {
      const [host, port] = parseHost(peer);
      let socket: Socket | undefined;
      let stopResolving: (() => void) | undefined;
      const close = (): void => {
        timer.cancel();
        stopResolving?.();
        socket?.destroy();
      };
      const fail = (cause: unknown): void => {
        close();
        done({ ok: false, error: unreachable(peer, cause) });
      };
      const connect = (addresses: readonly string[]): void => {
        const startedMs = systemClock.nowMs();
        socket = createConnection({ host, port, noDelay: true, lookup: lookupOf(addresses) });
        socket.on('error', fail).once('connect', () => {
          close();
          done({ ok: true, value: systemClock.nowMs() - startedMs });
        });
      };
      const timer = systemClock.setTimer(timeoutMs, () => {
        const step = socket === undefined ? 'DNS lookup' : 'connection';
        fail(new Error(`${step} timed out after ${timeoutMs} ms`));
      });
      stopResolving = names.resolve(host, (outcome) =>
        outcome.ok ? connect(outcome.value) : fail(outcome.error),
      );
    },
  };
}

/** Hands known addresses to Node, which still tries both address families. */
const lookupOf =
  (addresses: readonly string[]): LookupFunction =>
  (_host, { all }, callback) => {
    const found = addresses.map((address) => ({ address, family: isIP(address) }));
    process.nextTick(() =>
      all ? callback(null, found) : callback(null, addresses[0] as string, found[0]?.family),
    );
  };

/** @throws ClusterError `HEALTH_HOST_INVALID`. */
export function parseHost(peer: string): readonly [host: string, port: number] {
  const match = /^(?:\[([^\]]+)\]|([^:]+)):(\d{1,5})$/.exec(peer);
  const [host, port] = [match?.[1] ?? match?.[2], Number(match?.[3])];
  if (host !== undefined && port > 0 && port < 65_536) return [host, port];
  throw new ClusterError({
    code: 'HEALTH_HOST_INVALID',
    fault: 'caller',
    message: `${JSON.stringify(peer)} is not a valid host:port.`,
    advice: 'Use the form "db.internal:5432", "10.0.0.1:5432" or "[fd00::1]:5432".',
  });
}

const unreachable = (peer: string, cause: unknown): ClusterError =>
  new ClusterError({
    code: 'HEALTH_UNREACHABLE',
    fault: 'environment',
    message: `Cannot connect to ${peer}: ${describeError(cause).replace(/\.$/, '')}.`,
    advice: 'Check that it is running, and that no firewall blocks the port.',
    cause,
  });
