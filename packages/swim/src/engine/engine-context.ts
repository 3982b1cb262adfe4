/** What the parts of the engine share. */
import type { Address, Logger } from '@cluster/core';
import type { SwimConfig } from '../config.ts';
import type { SwimInput } from '../core/effects.ts';
import type { Member } from '../member.ts';
import type { SwimMetrics } from '../metrics.ts';
import type { SwimPorts } from '../ports.ts';
import type { StreamOptions } from '../wire/stream.ts';
import type { AdmissionFilter } from './admission-filter.ts';
import type { GossipKeys } from './gossip-keys.ts';

export interface EngineContext {
  readonly config: SwimConfig;
  readonly ports: SwimPorts;
  readonly wire: StreamOptions;
  readonly logger: Logger;
  /** For conditions that can recur with every packet. */
  readonly limitedLogger: Logger;
  readonly metrics: SwimMetrics;
  readonly keys: GossipKeys;
  readonly admissionFilter: AdmissionFilter;
  readonly members: () => readonly Member[];
  readonly isRunning: () => boolean;
  /** Hands an input to the membership core. */
  readonly dispatch: (input: SwimInput) => void;
  /** Sends a user message over a stream of its own. */
  readonly sendOverStream: (to: Address, payload: Uint8Array) => void;
  readonly onBug: (error: unknown) => void;
}
