import { isIP } from 'node:net';
import type { Done } from '../ports.ts';
import { fromNetworkFailure } from './system-error.ts';

/**
 * The callers of each lookup in flight. A lookup cannot be cancelled and occupies a thread of libuv's pool, so retries must not pile up.
 */
const waiting = new Map<string, Done<readonly string[]>[]>();

/**
 * Resolves a host name to all its addresses, in the order that the system prefers. An IP address resolves to itself, synchronously.
 * Concurrent calls for one name share one lookup.
 */
export function resolveAddress(host: string, done: Done<readonly string[]>): void {
  if (isIP(host) !== 0) return done({ ok: true, value: [host] });
  const others = waiting.get(host);
  if (others !== undefined) return void others.push(done);
  const callers = [done];
  const finish = (error: unknown, addresses: readonly { readonly address: string }[] = []): void => {
    waiting.delete(host);
    for (const caller of callers) {
      if (error)
        caller({ ok: false, error: fromNetworkFailure(error, `Cannot resolve the host name ${host}`) });
      else caller({ ok: true, value: addresses.map(({ address }) => address) });
    }
  };
  waiting.set(host, callers);
  try {
    // Loaded on demand: it takes 60 KiB of V8's heap.
    process.getBuiltinModule('node:dns').lookup(host, { all: true, order: 'verbatim' }, finish);
  } catch (error) {
    if (waiting.get(host) !== callers) throw error;
    finish(error);
  }
}
