/** The random bytes of one statement, which depend on its seed alone. Replicas must agree on them, so neither generator may ever change. */
import { createCipheriv, createHash } from 'node:crypto';
import { Prng } from '@cluster/core/thread/support';
import type { Seed } from '../../../seed.ts';

export interface RandomStream {
  /** For `random()`. */
  int64(): bigint;
  /** For `randomblob()`. */
  bytes(length: number): Uint8Array;
}

export const randomStream = (seed: Seed): RandomStream =>
  typeof seed === 'string' ? new CipherStream(seed) : legacyStream(seed);

const blockBytes = 256;

/** The key stream of AES-256 in counter mode, with the SHA-256 of the seed as its key. */
class CipherStream implements RandomStream {
  readonly #cipher: ReturnType<typeof createCipheriv>;
  #unused = Buffer.alloc(0);

  constructor(seed: string) {
    const key = createHash('sha256').update(seed).digest();
    this.#cipher = createCipheriv('aes-256-ctr', key, new Uint8Array(16));
  }

  int64(): bigint {
    return this.bytes(8).readBigInt64BE();
  }

  bytes(length: number): Buffer {
    if (this.#unused.length < length) {
      const next = this.#cipher.update(new Uint8Array(Math.max(length, blockBytes)));
      this.#unused = Buffer.concat([this.#unused, next]);
    }
    const bytes = this.#unused.subarray(0, length);
    this.#unused = this.#unused.subarray(length);
    return bytes;
  }
}

/** For entries before command version 4. It has only 2^32 different streams, and is predictable. */
function legacyStream(seed: number): RandomStream {
  const prng = Prng.fromSeed(seed);
  return {
    int64: () => BigInt.asIntN(64, (BigInt(prng.u32()) << 32n) | BigInt(prng.u32())),
    bytes: (length) => new Uint8Array(length).map(() => prng.u32()),
  };
}
