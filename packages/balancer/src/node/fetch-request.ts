/** The arguments of `fetch`, in a form that can be sent to any endpoint, and more than once. */
import { Readable } from 'node:stream';
import { argumentError } from '@cluster/core/support';
import { endpointNotHttp } from '../errors.ts';

/** Read by name, because they may be getters: `init` can be a `Request`. */
const requestFields = [
  'cache',
  'credentials',
  'headers',
  'integrity',
  'keepalive',
  'method',
  'mode',
  'redirect',
  'referrer',
  'referrerPolicy',
  'signal',
] as const;

/** RFC 9110, section 9.2.2, and the method QUERY. */
const idempotentMethods = /^(?:GET|HEAD|OPTIONS|PUT|DELETE|QUERY)$/i;

const isHttp = ({ protocol, username, password }: URL): boolean =>
  (protocol === 'http:' || protocol === 'https:') && username === '' && password === '';

export class FetchRequest {
  /** The path and query, without dot segments. It starts with a slash. */
  readonly #path: string;
  /** The signal of a `Request` follows the caller's only until the request is garbage-collected. */
  readonly #source: Request | undefined;
  readonly init: RequestInit;
  /** The body, if it can be read only once. */
  upload: Upload | undefined;

  /** Copies what the caller may change after the call, as `fetch` does. */
  constructor(input: string | URL | Request, init: RequestInit) {
    const source = (this.#source = input instanceof Request ? input : undefined);
    this.#path = pathOf(source?.url ?? input);
    const merged: Record<string, unknown> = { ...init };
    for (const name of requestFields) {
      const value = init[name] === undefined ? source?.[name] : init[name];
      if (value !== undefined) merged[name] = value;
    }
    this.init = merged;
    if (this.init.headers !== undefined) this.init.headers = new Headers(this.init.headers);
    const { body } = init;
    if (body === undefined || body === null) return;
    if (typeof body === 'object' && Symbol.asyncIterator in body) this.#stream(body);
    else this.init.body = copyOf(body);
  }

  get isIdempotent(): boolean {
    return idempotentMethods.test(this.init.method ?? 'GET');
  }

  /** Takes over the body of a `Request`. @returns undefined if there is nothing to wait for. */
  loadBody(): Promise<void> | undefined {
    const source = this.#source;
    if (!source?.body || this.upload !== undefined || (this.init.body ?? null) !== null) return undefined;
    let buffered: Request;
    try {
      // The standard refuses this mode for a body made from a stream, and offers no other way to recognise one.
      buffered = new Request(source, { method: 'POST', mode: 'no-cors', cache: 'default', signal: null });
    } catch {
      this.#stream(source.body);
      return undefined;
    }
    return buffered.arrayBuffer().then((bytes) => void (this.init.body = bytes));
  }

  /** Appends the path as a string. Resolved as a reference, `//host/x` would leave the endpoint. */
  urlAt(nodeId: string): string {
    const base = URL.parse(nodeId);
    if (base === null || !isHttp(base) || base.search !== '') throw endpointNotHttp(nodeId);
    const { origin, pathname } = base;
    return origin + (pathname.endsWith('/') ? pathname.slice(0, -1) : pathname) + this.#path;
  }

  #stream(body: AsyncIterable<Uint8Array>): void {
    if (Readable.isDisturbed(body as never) || (body instanceof ReadableStream && body.locked))
      throw new TypeError('The request body is locked or was already read.');
    this.upload = new Upload(body);
    this.init.duplex = 'half';
  }
}

function pathOf(input: unknown): string {
  const isText = typeof input === 'string';
  const url = isText
    ? (URL.parse(input) ?? URL.parse(`http://endpoint${input.startsWith('/') ? '' : '/'}${input}`))
    : input;
  if (url instanceof URL && isHttp(url)) return url.pathname + url.search;
  // Without the value, which may have a password.
  throw argumentError(
    'BALANCER_ARGUMENT_INVALID',
    'fetch(input) must be a path, an HTTP or HTTPS URL without credentials, or a Request',
  );
}

function copyOf(body: NonNullable<RequestInit['body']>): NonNullable<RequestInit['body']> {
  if (body instanceof ArrayBuffer) return body.slice(0);
  if (ArrayBuffer.isView(body)) return new Uint8Array(body.buffer, body.byteOffset, body.byteLength).slice();
  if (body instanceof URLSearchParams) return new URLSearchParams(body);
  if (!(body instanceof FormData)) return body;
  const form = new FormData();
  for (const [name, value] of body) form.append(name, value);
  return form;
}

/** A streamed request body. `fetch` reads it only once it is connected, so it survives a failed connection. */
export class Upload {
  readonly #source: AsyncIterable<Uint8Array>;
  #chunks: AsyncIterator<Uint8Array> | undefined;
  #attempts = 0;
  /** The caller's stream has thrown, which is not the endpoint's fault. */
  hasFailed = false;

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source;
  }

  get isUnread(): boolean {
    return this.#chunks === undefined;
  }

  /** The body for the next attempt. Earlier attempts can no longer read or cancel the stream. */
  open(): AsyncIterable<Uint8Array> {
    const attempt = ++this.#attempts;
    const chunks: AsyncIterator<Uint8Array> = {
      next: async () => {
        if (attempt !== this.#attempts) throw new Error('The request was retried.');
        try {
          return await (this.#chunks ??= this.#source[Symbol.asyncIterator]()).next();
        } catch (error) {
          this.hasFailed = true;
          throw error;
        }
      },
      return: async () => {
        if (attempt === this.#attempts) await this.#chunks?.return?.();
        return { done: true, value: undefined };
      },
    };
    return { [Symbol.asyncIterator]: () => chunks };
  }
}
