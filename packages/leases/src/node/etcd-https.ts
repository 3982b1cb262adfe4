/** HTTP(S) client for etcd. It fails over to the next endpoint after an error, a timeout or a 5xx response. */
import {
  Agent as HttpAgent,
  type IncomingMessage,
  request as httpRequest,
  type RequestOptions,
} from 'node:http';
import { Agent as HttpsAgent, request as httpsRequest } from 'node:https';
import { createSecureContext } from 'node:tls';
import { ClusterError } from '@cluster/core';
import { describeError, formatDuration } from '@cluster/core/support';
import type { Cancellable } from '../store/control-store.ts';
import type { EtcdHttp } from '../store/etcd-store.ts';

/** PEM text. */
export interface EtcdTls {
  readonly ca?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

/** etcd endpoints and TLS credentials. */
export interface EtcdHttpsOptions {
  readonly endpoints: readonly string[];
  readonly tls?: EtcdTls | undefined;
}

/** An HTTP(S) client for etcd. */
export interface EtcdHttps extends EtcdHttp {
  /**
   * Uses these credentials for new connections. Requests in flight are not affected. @throws if certificate and key do
   * not match.
   */
  renew(tls: EtcdTls): void;
}

/** Response size limit: all records together take 64 MiB, and base64 a third more. */
const responseBytesMax = 128 * 1024 * 1024;
const keepAliveMs = 10_000;

interface Exchange {
  readonly onResponse: (response: IncomingMessage) => void;
  /** @param isSent whether the request may have reached the server. */
  readonly onError: (error: unknown, isSent: boolean) => void;
}

/** Creates a client that fails over between the endpoints. */
export function etcdHttps({ endpoints, tls = {} }: EtcdHttpsOptions): EtcdHttps {
  const settings = { keepAlive: true, keepAliveMsecs: keepAliveMs };
  const plain = new HttpAgent(settings);
  const agents = [new HttpsAgent({ ...settings, ...tls })];
  let current = 0;

  const send = (
    path: string,
    body: object,
    headers: Readonly<Record<string, string>>,
    { onResponse, onError }: Exchange,
  ): { destroy(error?: Error): void } => {
    const endpoint = endpoints[current % endpoints.length] as string;
    const url = new URL(path, endpoint);
    const isSecure = url.protocol === 'https:';
    const bytes = Buffer.from(JSON.stringify(body));
    const options: RequestOptions = {
      method: 'POST',
      agent: isSecure ? agents.at(-1) : plain,
      headers: { 'Content-Type': 'application/json', 'Content-Length': bytes.length, ...headers },
    };
    const request = isSecure ? httpsRequest(url, options) : httpRequest(url, options);
    let isConnected = false;
    request.on('socket', (socket) => {
      if (socket.connecting)
        socket.once(isSecure ? 'secureConnect' : 'connect', () => void (isConnected = true));
      else isConnected = true;
    });
    const leaveServer = (): void => {
      // Several requests may fail together. Only the first of them advances to the next endpoint.
      if (endpoints[current % endpoints.length] === endpoint) current++;
    };
    request.once('response', (response) => {
      // A server that has no quorum or is still catching up. That may last long.
      if ((response.statusCode ?? 0) >= 500) leaveServer();
      onResponse(response);
    });
    request.once('error', (error) => {
      leaveServer();
      onError(error, isConnected);
    });
    request.end(bytes);
    return request;
  };

  return {
    post: (path, body, headers, timeoutMs, done) => {
      let isOver = false;
      const fail = (error: unknown, isSent: boolean): void => {
        if (isOver) return;
        isOver = true;
        clearTimeout(timer);
        done({ ok: false, error: failure(error, isSent ? 'unsafe' : 'safe') });
      };
      const request = send(path, body, headers, {
        onError: fail,
        onResponse: (response) => {
          const chunks: Buffer[] = [];
          let length = 0;
          response.on('data', (chunk: Buffer) => {
            chunks.push(chunk);
            length += chunk.length;
            if (length > responseBytesMax)
              request.destroy(new Error(`the response exceeds the limit of ${responseBytesMax} bytes`));
          });
          response.once('error', (error) => fail(error, true));
          response.once('end', () => {
            if (isOver) return;
            isOver = true;
            clearTimeout(timer);
            const text = Buffer.concat(chunks).toString('utf8');
            done({ ok: true, value: { status: response.statusCode ?? 0, body: parse(text) } });
          });
        },
      });
      const timer = setTimeout(
        () => request.destroy(new Error(`no response within ${formatDuration(timeoutMs)}`)),
        timeoutMs,
      );
    },

    stream: (path, body, headers, silentMs, handlers): Cancellable => {
      let isOver = false;
      let hasAnswered = false;
      const end = (isSilent = false): void => {
        if (isOver) return;
        isOver = true;
        clearTimeout(timer);
        handlers.onEnd(isSilent);
      };
      const timer = setTimeout(() => {
        if (hasAnswered) end(true);
        // Before a response has arrived, this is an error of the request.
        request.destroy();
      }, silentMs);
      const request = send(path, body, headers, {
        onError: () => end(),
        onResponse: (response) => {
          let rest = '';
          hasAnswered = true;
          response.setEncoding('utf8');
          response.on('data', (chunk: string) => {
            if (!isOver) timer.refresh();
            const lines = (rest + chunk).split('\n');
            rest = lines.pop() ?? '';
            if (rest.length > responseBytesMax)
              request.destroy(new Error(`a watch message exceeds the limit of ${responseBytesMax} bytes`));
            for (const line of lines) if (!isOver && line !== '') handlers.onMessage(parse(line));
          });
          response.once('error', () => end());
          response.once('end', () => end());
        },
      });
      return {
        cancel: () => {
          isOver = true;
          clearTimeout(timer);
          request.destroy();
        },
      };
    },

    close: () => {
      plain.destroy();
      for (const agent of agents) agent.destroy();
    },

    renew: (renewed) => {
      createSecureContext(renewed);
      const old = agents.at(-1);
      agents.push(new HttpsAgent({ ...settings, ...renewed }));
      if (old === undefined) return;
      old.maxFreeSockets = 0;
      for (const socket of Object.values(old.freeSockets).flat()) socket?.destroy();
    },
  };
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

function failure(cause: unknown, retry: 'safe' | 'unsafe'): ClusterError {
  const text = describeError(cause);
  // OpenSSL wraps its reason in a thread ID, a function name and a source location.
  const reason = /SSL routines:[^:]*:([^:]+)/.exec(text)?.[1];
  return new ClusterError({
    code: 'ETCD_UNREACHABLE',
    fault: 'environment',
    message: `${reason === undefined ? text : `the TLS connection failed: ${reason}`}.`,
    advice:
      reason !== undefined || text.includes('certificate')
        ? 'Check `coordination.etcd.tls` and the scheme of the endpoints against the TLS flags of etcd.'
        : 'Check `coordination.etcd.endpoints`, and that a majority of the etcd members is up.',
    retry,
    cause,
  });
}
