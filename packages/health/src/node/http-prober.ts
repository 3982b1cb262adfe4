/** Probes a host with an HTTP request. */
import { type IncomingMessage, request as httpRequest } from 'node:http';
import { request as httpsRequest } from 'node:https';
import type { SecureContextOptions } from 'node:tls';
import { ClusterError } from '@cluster/core';
import { describeError, withoutCredentials } from '@cluster/core/support';
import { calls } from '../arguments.ts';
import type { Prober } from '../ports.ts';
import { connectingProber, hostInvalid } from './connecting-prober.ts';

/** The options of {@link httpProber}. */
export interface HttpProberOptions {
  /** Replaces the path and query of each URL, e.g. `/healthz`. Default: the URL as it is. */
  readonly path?: string | undefined;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  /** For `https:` URLs: a private CA, and a client certificate. */
  readonly tls?: Pick<SecureContextOptions, 'ca' | 'cert' | 'key'> | undefined;
  /** For the whole probe. Default: the monitor's `timeoutMs`, or 2000 without a monitor. */
  readonly timeoutMs?: number | undefined;
}

/** The rest of a longer body is not read. */
const bodyBytesMax = 64 * 1024;

export const isUrl = (peer: string): boolean => /^[a-z][a-z\d+.-]*:\/\//i.test(peer);

/** `host:port` is short for `http://host:port`. @throws ClusterError `HEALTH_HOST_INVALID`. */
export function parseUrl(peer: string): URL {
  const text = isUrl(peer) ? peer : `http://${peer}`;
  const url = URL.canParse(text) ? new URL(text) : null;
  if (url?.protocol === 'http:' || url?.protocol === 'https:') return url;
  throw hostInvalid(peer);
}

/**
 * Sends `GET` on a new connection. Peers are `http://` or `https://` URLs, or `host:port`. A probe succeeds if the status is from 200 to
 * 399 and the body is complete. Redirects are not followed. The round trip includes the handshakes, but not the DNS lookup.
 * @throws ClusterError `HEALTH_ARGUMENT_INVALID`
 */
export function httpProber(options: HttpProberOptions = {}): Prober {
  calls.check('httpProber', {}, options);
  const { path, headers, tls, timeoutMs } = options;
  return connectingProber(timeoutMs, (peer) => {
    const url = parseUrl(peer);
    return {
      host: url.hostname.replaceAll(/^\[|\]$/g, ''),
      step: 'request',
      error: (cause) => checkFailed(peer, cause),
      open(lookup, { succeed, fail }) {
        const read = (response: IncomingMessage): void => {
          const { statusCode = 0 } = response;
          response.on('error', () => fail(new Error('the response body was truncated')));
          if (statusCode < 200 || statusCode >= 400) return fail(new Error(`status ${statusCode}`));
          let bytes = 0;
          response.on('end', succeed).on('data', ({ length }: Uint8Array) => {
            if ((bytes += length) > bodyBytesMax) succeed();
          });
        };
        const request = url.protocol === 'https:' ? httpsRequest : httpRequest;
        const settings = { ...tls, ...(path !== undefined && { path }), headers, lookup, agent: false };
        return request(url, settings, read).on('error', fail).end();
      },
    };
  });
}

const checkFailed = (peer: string, cause: unknown): ClusterError =>
  new ClusterError({
    code: 'HEALTH_UNREACHABLE',
    fault: 'environment',
    message: `The HTTP check of ${withoutCredentials(peer)} failed: ${describeError(cause).replace(/\.$/, '')}.`,
    advice: 'Check that it is running, and that the path responds with a status from 200 to 399.',
    cause,
  });
