/** As much of gRPC and Protocol Buffers as the clients of etcd need. A library would take more CPU time than etcd. */
import type { ClientHttp2Session, ClientHttp2Stream } from 'node:http2';

const frameHeadBytes = 5;

const varintOf = (value: number): number[] =>
  value < 128 ? [value] : [(value & 127) | 128, ...varintOf(value >> 7)];

export const field = (number: number, bytes: Uint8Array): readonly Uint8Array[] => [
  Uint8Array.of((number << 3) | 2, ...varintOf(bytes.length)),
  bytes,
];

export const integerField = (number: number, value: number): Uint8Array =>
  Uint8Array.of(number << 3, ...varintOf(value));

/** The values of one field, in a message whose fields are all bytes or varints. */
export function valuesOf(message: Buffer, number: number): (Buffer | number)[] {
  const values: (Buffer | number)[] = [];
  let at = 0;
  const varint = (): number => {
    let value = 0;
    for (let scale = 1; ; scale *= 128) {
      const byte = message[at++] ?? 0;
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
  };
  while (at < message.length) {
    const [tag, value] = [varint(), varint()];
    const isBytes = (tag & 7) === 2;
    if (tag >> 3 === number) values.push(isBytes ? message.subarray(at, at + value) : value);
    if (isBytes) at += value;
  }
  return values;
}

export const grpcCall = (session: ClientHttp2Session, path: string): ClientHttp2Stream =>
  session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc', te: 'trailers' });

export function grpcFrame(fields: readonly Uint8Array[]): Buffer {
  const frame = Buffer.concat([new Uint8Array(frameHeadBytes), ...fields]);
  frame.writeUInt32BE(frame.length - frameHeadBytes, 1);
  return frame;
}

export function onGrpcMessage(stream: ClientHttp2Stream, listener: (message: Buffer) => void): void {
  let rest: Buffer = Buffer.alloc(0);
  stream.on('data', (chunk: Buffer) => {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    while (rest.length >= frameHeadBytes && rest.length >= frameHeadBytes + rest.readUInt32BE(1)) {
      const end = frameHeadBytes + rest.readUInt32BE(1);
      listener(rest.subarray(frameHeadBytes, end));
      rest = rest.subarray(end);
    }
  });
}
