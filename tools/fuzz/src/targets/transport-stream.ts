/** A connection between the target and the fuzzer. */
import type { Address } from '@cluster/core';
import type { SecureStream } from '@cluster/transport';
import type { Certified } from '@cluster/transport/internal';
import { DeafStream } from '../memory-net.ts';

export const nobody: Address = { host: '10.0.0.66', port: 1 };

export class FuzzStream extends DeafStream implements SecureStream {
  readonly certified: Certified;
  readonly lendsReads = true;
  onWrite: (bytes: Uint8Array) => void = () => undefined;

  constructor(certified: Certified) {
    super(nobody);
    this.certified = certified;
  }

  /** The target reads these bytes from a reused buffer, which exposes code that retains it. */
  read(bytes: Uint8Array): void {
    const borrowed = bytes.slice();
    this.handlers.onData(borrowed);
    borrowed.fill(0xee);
  }

  override write(bytes: Uint8Array): boolean {
    this.onWrite(bytes.slice());
    return super.write(bytes);
  }
}
