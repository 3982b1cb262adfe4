/** HTTP and WebSocket as bytes, so that a client can send anything, and stop reading. It connects only to this machine. */
import { connect, type Socket } from 'node:net';

export const open = (port: number): Socket => connect(port, '127.0.0.1').on('error', () => undefined);

export const execute = (sql: string): object => ({ type: 'execute', stmt: { sql } });

export function post(token: string, body: Buffer | string, path = '/v3/pipeline'): Buffer {
  const head = `POST ${path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer ${token}\r\nContent-Length: ${Buffer.byteLength(body)}\r\n\r\n`;
  return Buffer.concat([Buffer.from(head), Buffer.from(body)]);
}

export const get = (path: string): Buffer => Buffer.from(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`);

export const upgrade = Buffer.from(
  'GET / HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n' +
    'Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Protocol: hrana3\r\n\r\n',
);

/** A text frame with a 64-bit length, and a mask of zeros. */
export function frame(payload: Buffer | string): Buffer {
  const head = Buffer.alloc(14);
  head.writeUInt16BE(0x81ff);
  head.writeBigUInt64BE(BigInt(Buffer.byteLength(payload)), 2);
  return Buffer.concat([head, Buffer.from(payload)]);
}

export const hello = (jwt: string): Buffer => frame(JSON.stringify({ type: 'hello', jwt }));

export const request = (id: number, given: unknown): Buffer =>
  frame(JSON.stringify({ type: 'request', request_id: id, request: given }));

/** Sends the bytes on a new connection. @returns the start of what the server has sent when it closes, is silent, or has sent `until`. */
export function exchange(port: number, bytes: Buffer, silenceMs: number, until = /^$/): Promise<string> {
  const socket = open(port).setEncoding('latin1');
  let received = '';
  socket.setTimeout(silenceMs, () => socket.destroy());
  socket.on('data', (text: string) => {
    if (received.length < 4096) received += text;
    if (until.test(received)) socket.destroy();
  });
  socket.write(bytes);
  return new Promise((resolve) => socket.on('close', () => resolve(received)));
}

/** Runs a statement as a well-behaved client. @throws Error with the server's code and message */
export async function query(
  port: number,
  sql: string,
  token = 'shop',
): Promise<readonly (readonly { readonly value?: string }[])[]> {
  const response = await fetch(`http://127.0.0.1:${port}/v1/execute`, {
    method: 'POST',
    headers: { authorization: `Bearer ${token}` },
    body: JSON.stringify({ stmt: { sql } }),
    signal: AbortSignal.timeout(60_000),
  });
  const { result, code, message } = (await response.json()) as {
    readonly result?: { readonly rows: { readonly value?: string }[][] };
    readonly code?: string;
    readonly message?: string;
  };
  if (result === undefined) throw new Error(`${code}: ${message}`);
  return result.rows;
}
