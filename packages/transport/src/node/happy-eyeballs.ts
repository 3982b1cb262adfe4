/**
 * Happy Eyeballs (RFC 8305): connects to whichever address of a host responds first.
 *
 * Node's own implementation drops an attempt after 250 ms and tries the next address. So it never reaches a host with two
 * addresses over a path that is slower than that. Here a slow attempt continues while the next one begins.
 */
import { isIP, isIPv6, type Socket } from 'node:net';
import type { Clock, Done } from '@cluster/core';
import { resolveAddress, systemClock } from '@cluster/core/node';
import { describeError } from '@cluster/core/support';
import { type Attempt, type Attempted, firstSuccess, type Stop } from '../staggered-dial.ts';

/** How long one address has before the next is tried as well: the value that RFC 8305, section 5, recommends. */
const attemptDelayMs = 250;

export interface ConnectFirst<S extends Socket> {
  readonly host: string;
  /** Begins to connect to an address. Called once for each address that is tried. */
  readonly open: (address: string) => S;
  readonly resolve?: (host: string, done: Done<readonly string[]>) => void;
  readonly clock?: Clock;
}

/** @returns a function that stops all attempts; `done` is not called after it. */
export function connectFirst<S extends Socket>(
  { host, open, resolve = resolveAddress, clock = systemClock }: ConnectFirst<S>,
  done: (outcome: Attempted<S, Error>) => void,
): Stop {
  const connectTo =
    (address: string): Attempt<S, Error> =>
    (end) => {
      let socket: S;
      try {
        socket = open(address);
      } catch (error) {
        // Node throws for an invalid port.
        end({ ok: false, error: error as Error });
        return () => undefined;
      }
      const failed = (error: Error): void => {
        // The socket may emit another error while it is destroyed.
        socket.on('error', () => undefined);
        end({ ok: false, error });
      };
      socket.once('error', failed);
      socket.once('connect', () => {
        socket.off('error', failed);
        end({ ok: true, value: socket });
      });
      return () => socket.destroy();
    };
  let isStopped = false;
  let stop = (): void => void (isStopped = true);
  const connect = (addresses: readonly string[]): void => {
    stop = firstSuccess(clock, addresses.map(connectTo), attemptDelayMs, (outcome) =>
      done(outcome.ok ? outcome : { ok: false, error: joinErrors(outcome.error) }),
    );
  };
  if (isIP(host) !== 0) connect([host]);
  else
    resolve(host, (outcome) => {
      if (isStopped) return;
      if (outcome.ok) connect(alternate(outcome.value));
      else done(outcome);
    });
  return () => stop();
}

/** One error for all attempts. It has a code if they all have the same one. */
function joinErrors(failures: readonly NodeJS.ErrnoException[]): Error {
  const [first, ...others] = failures;
  if (first !== undefined && others.length === 0) return first;
  const error = new Error(failures.map(describeError).join('; '));
  const isShared = first?.code !== undefined && others.every(({ code }) => code === first.code);
  return isShared ? Object.assign(error, { code: first.code }) : error;
}

/** Alternates between IPv4 and IPv6, beginning with the family that the system prefers (RFC 8305, section 4). */
export function alternate(addresses: readonly string[]): readonly string[] {
  const [first = ''] = addresses;
  const isPreferred = (address: string): boolean => isIPv6(address) === isIPv6(first);
  const [preferred, others] = [
    addresses.filter(isPreferred),
    addresses.filter((address) => !isPreferred(address)),
  ];
  const longer = Math.max(preferred.length, others.length);
  return Array.from({ length: longer }, (_, i) => [preferred[i], others[i]])
    .flat()
    .filter((address) => address !== undefined);
}
