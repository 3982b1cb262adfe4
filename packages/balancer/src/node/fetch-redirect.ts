/**
 * Follows the first redirect of a request that is not idempotent. If `fetch` followed it, a refused connection could come from the second
 * request, and would not prove that the first was never sent.
 */
import type { FetchRequest } from './fetch-request.ts';

const redirectStatuses = new Set([301, 302, 303, 307, 308]);
const bodyHeaders = [
  'content-encoding',
  'content-language',
  'content-length',
  'content-location',
  'content-type',
];
const credentialHeaders = ['authorization', 'cookie', 'proxy-authorization'];

export const isRedirect = ({ status, headers }: Response): boolean =>
  redirectStatuses.has(status) && headers.has('location');

const failed = (reason: string): TypeError => new TypeError('fetch failed', { cause: new Error(reason) });

/** Applies "HTTP-redirect fetch" of the Fetch standard. `send` follows any further redirects. */
export async function followRedirect(
  send: typeof fetch,
  { status, headers: received, url }: Response,
  { init, upload }: FetchRequest,
  signal: AbortSignal | null,
): Promise<Response> {
  const target = URL.parse(received.get('location') ?? '', url);
  if (target === null || !/^https?:$/.test(target.protocol)) throw failed('redirect to an invalid URL');
  if (upload !== undefined && status !== 303) throw failed('a streamed body cannot be redirected');
  const isSameOrigin = target.origin === new URL(url).origin;
  if (!isSameOrigin && init.mode === 'same-origin') throw failed('redirect to another origin');
  const method = init.method?.toUpperCase();
  const becomesGet = status === 303 ? method !== 'HEAD' : status < 303 && method === 'POST';
  const headers = new Headers(init.headers);
  if (becomesGet) for (const name of bodyHeaders) headers.delete(name);
  if (!isSameOrigin) for (const name of credentialHeaders) headers.delete(name);
  return asRedirected(
    await send(target, { ...init, headers, signal, ...(becomesGet && { method: 'GET', body: null }) }),
  );
}

const asRedirected = (response: Response): Response =>
  Object.defineProperties(response, {
    redirected: { value: true },
    clone: { value: () => asRedirected(Response.prototype.clone.call(response)) },
  });
