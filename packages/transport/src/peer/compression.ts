/**
 * Compresses large messages, if both sides enable compression (`deflate` in the capabilities of both HELLOs) and the sender requests
 * it (by a message flag). A compressed message consists of its uncompressed length (u32) and a raw DEFLATE stream (RFC 1951).
 *
 * A message is compressed only when it begins to be sent, because until then its connection may be replaced by one without
 * compression. Flow control charges the uncompressed length, because it bounds the receiver's memory, and not the bytes on the wire.
 * So the receiver knows that there is room for the whole message before it decompresses it, and stops when more bytes come out than
 * were announced.
 *
 * A sender has to request compression for each message, because the compressed length reveals something about the content. An
 * attacker who can put text next to a secret, and sees the lengths of messages, can guess the secret byte by byte (CRIME, BREACH).
 * TLS does not hide lengths.
 */
import type { TransportConfig, Use } from '../config.ts';
import { ClusterError } from '../error-codes.ts';
import type { TransportMetrics } from '../metrics.ts';
import type { Compressor } from '../ports.ts';
import { deflateCapability } from './lifecycle/identity.ts';
import { type Violation, violation } from './lifecycle/refusal.ts';

const lengthBytes = 4;
/**
 * 100 Mbit/s. On a path of about this rate, compressing takes as long as it saves. Measured with rows of a database as
 * JSON: compression transferred 3.5 times as many per second at 20 Mbit/s, 1.5 times at 50, and 0.7 times at 200.
 */
const slowBytesPerMs = 12_500;

/** The compressed message, or null when it is to be sent uncompressed. */
export type Compress = (bytes: Uint8Array) => Uint8Array | null;

const refused = (label: string, reason: string): Violation =>
  violation(label, reason, 'TRANSPORT_COMPRESSION_REFUSED');
const notNegotiated = refused('compression', 'compression was not negotiated');
const notSmaller = refused('compression', 'a compressed message is not smaller than its original');
const overWindow = refused('credit', 'a compressed message exceeds the flow control window');
const corruptMessage = refused('compression', 'a compressed message is corrupt or has the wrong length');

export class Compression {
  readonly use: Use;
  readonly #config: TransportConfig;
  /** Null: it is off. */
  readonly #compressor: Compressor | null;
  readonly #metrics: TransportMetrics;

  /** @throws ClusterError `TRANSPORT_CONFIG_INVALID` when it is on and the port is missing. */
  constructor(
    use: Use,
    config: TransportConfig,
    compressor: Compressor | undefined,
    metrics: TransportMetrics,
  ) {
    this.#config = config;
    this.#metrics = metrics;
    if (use === 'always' && compressor === undefined)
      throw new ClusterError({
        code: 'TRANSPORT_CONFIG_INVALID',
        fault: 'caller',
        message: 'Compression is enabled, but the compressor port is missing.',
        advice: 'Pass ports.compressor, or disable compression.',
      });
    this.#compressor = use === 'never' ? null : (compressor ?? null);
    this.use = this.#compressor === null ? 'never' : use;
  }

  /**
   * The compression for a peer with these capabilities; null if either side has it off.
   * @param bytesPerMs the rate of the path; null while it is not known.
   */
  to(capabilities: readonly string[], bytesPerMs: () => number | null): Compress | null {
    if (this.use === 'never' || !capabilities.includes(deflateCapability)) return null;
    if (this.use === 'always') return this.#compress;
    return (bytes) => ((bytesPerMs() ?? Infinity) < slowBytesPerMs ? this.#compress(bytes) : null);
  }

  /**
   * Decompresses a message. @returns the uncompressed message, or the protocol violation.
   * @param charge called with the uncompressed length before anything is decompressed; false when the peer may not send that much.
   */
  expand(
    bytes: Uint8Array,
    isAgreed: boolean,
    charge: (plainLength: number) => boolean,
  ): Uint8Array | Violation {
    if (this.#compressor === null || !isAgreed) return notNegotiated;
    const plainLength =
      bytes.length <= lengthBytes ? 0 : new DataView(bytes.buffer, bytes.byteOffset).getUint32(0);
    if (plainLength <= bytes.length) return notSmaller;
    if (plainLength > this.#config.messageBytesMax)
      return refused(
        'expanded_oversized',
        `a compressed message expands to ${plainLength} bytes, which exceeds the limit`,
      );
    if (!charge(plainLength)) return overWindow;
    const plain = this.#compressor.inflate(bytes.subarray(lengthBytes), plainLength);
    if (plain === null) return corruptMessage;
    this.#metrics.messagesExpanded.add();
    return plain;
  }

  readonly #compress: Compress = (bytes) => {
    const { length } = bytes;
    const { compressionBytesMin, compressionBytesMax } = this.#config;
    if (length < compressionBytesMin || length > compressionBytesMax) return null;
    // Decompression costs the receiver time, so the message has to shrink by at least an eighth.
    const packed = this.#compressor?.deflate(bytes, length - (length >>> 3) - lengthBytes) ?? null;
    this.#metrics.compressed(length, packed === null ? null : packed.length + lengthBytes);
    if (packed === null) return null;
    const whole = new Uint8Array(lengthBytes + packed.length);
    new DataView(whole.buffer).setUint32(0, length);
    whole.set(packed, lengthBytes);
    return whole;
  };
}
