/** What the parts of the membership core share: settings, random numbers, and this member's own record. */
import type { Address, Prng } from '@cluster/core';
import type { SwimConfig } from '../config.ts';
import type { Distances } from './distances.ts';
import type { Message } from './messages.ts';

/** The settings that the core uses. */
export interface CoreOptions {
  readonly config: SwimConfig;
  readonly seed: number;
  /** Initial tags, encoded. */
  readonly meta: Uint8Array;
  /** Whether the Serf layer runs on top. */
  readonly hasSerf: boolean;
  /** Encoded length of a message, in bytes. */
  readonly bytesOf: (message: Message) => number;
  /** Bytes that label, encryption and checksum add to a packet. */
  readonly envelopeBytes: number;
  /** Whether packets have checksums. Encrypted ones do not need them, because the cipher's tag detects corruption. */
  readonly checksums: boolean;
}

/** This member's record as others see it. */
export interface Self {
  readonly name: string;
  address: Address;
  meta: Uint8Array;
  vsn: Uint8Array;
}

export interface CoreContext {
  readonly options: CoreOptions;
  readonly prng: Prng;
  readonly self: Self;
  readonly distances: Distances;
}
