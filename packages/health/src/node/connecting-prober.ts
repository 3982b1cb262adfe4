/** What the TCP and HTTP probers share: the DNS lookup, the timeout and the measurement. */
import { isIP, type LookupFunction } from 'node:net';
import { ClusterError } from '@cluster/core';
import { systemClock } from '@cluster/core/node';
import { formatDuration, withoutCredentials } from '@cluster/core/support';
import type { Prober } from '../ports.ts';
import { HostAddresses } from './host-addresses.ts';

/** How to probe one peer. */
export interface Target {
  readonly host: string;
  /** Names the step after the DNS lookup in a timeout. */
  readonly step: string;
  readonly error: (cause: unknown) => ClusterError;
  /** Starts the probe. Its result is destroyed after the first outcome. */
  open(
    lookup: LookupFunction,
    outcome: { readonly succeed: () => void; readonly fail: (cause: unknown) => void },
  ): { destroy(): unknown };
}

/** @param ownTimeoutMs undefined: that of the monitor. */
export function connectingProber(
  ownTimeoutMs: number | undefined,
  targetOf: (peer: string) => Target,
): Prober {
  const names = new HostAddresses();
  return {
    probe(peer, done, _datagrams, monitorTimeoutMs = 2000) {
      const timeoutMs = ownTimeoutMs ?? monitorTimeoutMs;
      const target = targetOf(peer);
      let connection: ReturnType<Target['open']> | undefined;
      let stopResolving: (() => void) | undefined;
      let isDone = false;
      const finish: typeof done = (outcome) => {
        if (isDone) return;
        isDone = true;
        timer.cancel();
        stopResolving?.();
        connection?.destroy();
        done(outcome);
      };
      const fail = (cause: unknown): void => finish({ ok: false, error: target.error(cause) });
      const connect = (addresses: readonly string[]): void => {
        const startedMs = systemClock.nowMs();
        const succeed = (): void => finish({ ok: true, value: systemClock.nowMs() - startedMs });
        try {
          connection = target.open(lookupOf(addresses), { succeed, fail });
        } catch (error) {
          // Node rejects an invalid header or key synchronously, and this may be the callback of a lookup.
          fail(error);
        }
      };
      const timer = systemClock.setTimer(timeoutMs, () => {
        const step = connection === undefined ? 'DNS lookup' : target.step;
        fail(new Error(`${step} timed out after ${formatDuration(timeoutMs)}`));
      });
      stopResolving = names.resolve(target.host, (outcome) =>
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

export const hostInvalid = (peer: string): ClusterError =>
  new ClusterError({
    code: 'HEALTH_HOST_INVALID',
    fault: 'caller',
    message: `${JSON.stringify(withoutCredentials(peer))} is not a valid host:port or HTTP URL.`,
    advice: 'Use the form "db.internal:5432", "[fd00::1]:5432" or "http://10.0.0.1:8080/healthz".',
  });
