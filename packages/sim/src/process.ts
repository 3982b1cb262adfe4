/** A process that runs on a simulated node, and its ports. */
import type { Clock, DatagramPort, Disk, DuplexPort, Logger, Tracer, WallClock } from '@cluster/core';
import type { MessagePort } from './network/network.ts';

/** The ports and settings of a process. They stop working when the process ends. */
export interface NodePorts {
  readonly name: string;
  /** Address of the node in the simulated network. */
  readonly host: string;
  /** Counts the processes that have run on this node, from 1. */
  readonly incarnation: number;
  /** The setup that the latest restart specified for the process, e.g. a configuration mistake; '' before that. */
  readonly setup: string;
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly datagrams: DatagramPort;
  readonly streams: DuplexPort;
  readonly disk: Disk;
  readonly messages: (topic: string) => MessagePort;
  /** Differs from process to process. */
  readonly seed: number;
  readonly tracer: Tracer | undefined;
  readonly logger: Logger;
}

/** A process in a simulated world. */
export interface Process {
  /** Called when the process shuts down gracefully, and not when it crashes. */
  stop?(): void;
}
