/** Faults as data, so that a script of faults can be generated, stored, shrunk and replayed. */
import { unreachable } from '@cluster/core/support';
import type { SimulatedDisk } from './disk/simulated-disk.ts';
import type { Diversion } from './network/diversion.ts';
import type { NetworkOptions } from './network/links.ts';

/** The operations of a world that faults use. */
export interface FaultTarget {
  readonly nodes: readonly string[];
  crash(node: string, options: { readonly keepsMemory: boolean }): void;
  stop(node: string): void;
  restart(node: string, options?: { readonly setup?: string }): void;
  pause(node: string): void;
  resume(node: string): void;
  block(node: string, blocked: boolean): void;
  slow(node: string, meanMs: number): void;
  starve(node: string, times: { readonly runMs: number; readonly stallMs: number }): void;
  setClockRate(node: string, rate: number): void;
  partition(sides: readonly (readonly string[])[], options: { readonly isBridged?: boolean }): void;
  cut(from: string, to: string): void;
  healLink(from: string, to: string): void;
  heal(): void;
  setNetwork(options: NetworkOptions): void;
  setLink(from: string, to: string, options: NetworkOptions): void;
  divert(message: number, how: Diversion): void;
  reseed(seed: number): void;
  diskOf(node: string): SimulatedDisk;
}

/** A fault to inject into a simulated world. */
export type Fault =
  | { readonly type: 'crash'; readonly node: string; readonly keepsMemory?: boolean }
  /** A graceful shutdown: written data is kept. */
  | { readonly type: 'stop'; readonly node: string }
  /** The process crashes in the middle of a write or sync, after this many others. */
  | {
      readonly type: 'crashAtDisk';
      readonly node: string;
      readonly operations: number;
      readonly keepsMemory?: boolean;
    }
  /** `setup` tells this process and later ones how to run. Its meaning is up to the process. */
  | { readonly type: 'restart'; readonly node: string; readonly setup?: string }
  | { readonly type: 'pause'; readonly node: string }
  | { readonly type: 'resume'; readonly node: string }
  /** What the process sends and receives waits, while its timers run. */
  | { readonly type: 'block'; readonly node: string; readonly blocked: boolean }
  | { readonly type: 'slow'; readonly node: string; readonly meanMs: number }
  /** The process alternately runs and stalls. A `stallMs` of 0 ends the fault. */
  | { readonly type: 'starve'; readonly node: string; readonly runMs: number; readonly stallMs: number }
  /** The clock of the node runs at this rate; 1 is correct. */
  | { readonly type: 'drift'; readonly node: string; readonly rate: number }
  | {
      readonly type: 'partition';
      readonly sides: readonly (readonly string[])[];
      /** Some nodes are on no side on purpose, and reach both. */
      readonly isBridged?: boolean;
    }
  | { readonly type: 'cut'; readonly from: string; readonly to: string }
  | { readonly type: 'mend'; readonly from: string; readonly to: string }
  /** Ends every partition and cut. */
  | { readonly type: 'heal' }
  | { readonly type: 'network'; readonly options: NetworkOptions }
  /** Gives one direction of a link options of its own. Empty options make it like the other links again. */
  | { readonly type: 'link'; readonly from: string; readonly to: string; readonly options: NetworkOptions }
  /**
   * Changes the delivery of one datagram or message, by its number in the trace: so only in a traced world. Has no
   * effect after it has arrived.
   */
  | ({ readonly type: 'message'; readonly id: number } & Diversion)
  /** Not a fault: reseeds all randomness. */
  | { readonly type: 'chance'; readonly seed: number }
  /** The node crashes, and its disk is replaced by an empty one. */
  | { readonly type: 'wipe'; readonly node: string }
  /** The disk of the node is copied. The copy replaces an earlier one. */
  | { readonly type: 'copyDisk'; readonly node: string }
  /** The node crashes, and its disk is replaced by the latest copy of the disk of `of`, if there is one. */
  | { readonly type: 'restoreDisk'; readonly node: string; readonly of: string }
  /** This many bits of old data flip. */
  | { readonly type: 'rot'; readonly node: string; readonly bits: number }
  /** The next write is reported as done, but never happens, or happens at another place of the file. */
  | { readonly type: 'badWrite'; readonly node: string; readonly fate: 'lost' | 'misdirected' }
  | { readonly type: 'diskFull'; readonly node: string; readonly full: boolean }
  | { readonly type: 'diskFailing'; readonly node: string; readonly rate: number }
  /** Ends all faults: heals the network, repairs the disks and restarts every node. */
  | { readonly type: 'calm' };

/** A fault, and when it happens. */
export type ScriptedFault = Fault & {
  /** The time of the fault, counted from the beginning of the script. */
  readonly atMs: number;
};

/** Injects the fault now. */
export function performFault(world: FaultTarget, fault: Fault): void {
  switch (fault.type) {
    case 'crash':
      return world.crash(fault.node, { keepsMemory: fault.keepsMemory ?? false });
    case 'stop':
      return world.stop(fault.node);
    case 'crashAtDisk':
      return world
        .diskOf(fault.node)
        .setTrap(fault.operations, () =>
          world.crash(fault.node, { keepsMemory: fault.keepsMemory ?? false }),
        );
    case 'restart':
      return world.restart(fault.node, fault.setup === undefined ? {} : { setup: fault.setup });
    case 'pause':
      return world.pause(fault.node);
    case 'resume':
      return world.resume(fault.node);
    case 'block':
      return world.block(fault.node, fault.blocked);
    case 'slow':
      return world.slow(fault.node, fault.meanMs);
    case 'starve':
      return world.starve(fault.node, fault);
    case 'drift':
      return world.setClockRate(fault.node, fault.rate);
    case 'partition':
      return world.partition(fault.sides, fault);
    case 'cut':
      return world.cut(fault.from, fault.to);
    case 'mend':
      return world.healLink(fault.from, fault.to);
    case 'heal':
      return world.heal();
    case 'network':
      return world.setNetwork(fault.options);
    case 'link':
      return world.setLink(fault.from, fault.to, fault.options);
    case 'message':
      return world.divert(fault.id, fault);
    case 'chance':
      return world.reseed(fault.seed);
    case 'wipe':
      world.crash(fault.node, { keepsMemory: false });
      return world.diskOf(fault.node).wipe();
    case 'copyDisk':
      return world.diskOf(fault.node).backUp();
    case 'restoreDisk': {
      world.crash(fault.node, { keepsMemory: false });
      const { backup } = world.diskOf(fault.of);
      if (backup !== null) world.diskOf(fault.node).restore(backup);
      return;
    }
    case 'rot':
      for (let i = 0; i < fault.bits; i++) world.diskOf(fault.node).rot();
      return;
    case 'badWrite':
      world.diskOf(fault.node).nextWrite = fault.fate;
      return;
    case 'diskFull':
      world.diskOf(fault.node).full = fault.full;
      return;
    case 'diskFailing':
      world.diskOf(fault.node).failRate = fault.rate;
      return;
    case 'calm':
      return calm(world);
    default:
      return unreachable(fault);
  }
}

function calm(world: FaultTarget): void {
  world.heal();
  world.setNetwork({});
  for (const node of world.nodes) {
    const disk = world.diskOf(node);
    disk.full = false;
    disk.failRate = 0;
    disk.nextWrite = 'sound';
    disk.disarm();
    world.block(node, false);
    world.slow(node, 0);
    world.starve(node, { runMs: 0, stallMs: 0 });
    world.setClockRate(node, 1);
    for (const other of world.nodes) world.setLink(node, other, {});
    world.resume(node);
    world.restart(node);
  }
}
