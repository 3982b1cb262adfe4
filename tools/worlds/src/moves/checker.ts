/** Checks one group of the world `raft-moves`, from what its replicas send and apply. It also replays old messages. */
import { crc32c, type RaftChannel, type RaftEvent, type SimpleStateMachine } from '@cluster/raft';
import { decodeMessage, type RaftReplica } from '@cluster/raft/internal';
import type { World } from '@cluster/sim';
import { moveInvariants } from './invariants.ts';

/** `deleting` and `returning` end with a write that a crash may or may not keep. */
type Presence = 'absent' | 'present' | 'deleting' | 'deleted' | 'returning';

/** The replica that follows a deleted one. */
interface Successor {
  readonly starts: Set<number>;
  isRecorded: boolean;
}

const keptMessagesMax = 300;

export class GroupChecker {
  readonly groupId: number;
  readonly #world: World;
  readonly #presence = new Map<string, Presence>();
  readonly #successors = new Map<string, Successor>();
  readonly #leaders = new Map<number, string>();
  // The checksum of all commands up to each position.
  readonly #checksums = [0];
  readonly #applied = new Map<string, number>();
  readonly #receivers = new Map<string, (from: string, bytes: Uint8Array) => void>();
  readonly #sent: { readonly from: string; readonly to: string; readonly bytes: Uint8Array }[] = [];

  constructor(world: World, groupId: number) {
    this.#world = world;
    this.groupId = groupId;
  }

  presenceOn(name: string): Presence {
    return this.#presence.get(name) ?? 'absent';
  }

  wasDeletedOn(name: string): boolean {
    return this.#successors.has(name);
  }

  hasAppliedAll(name: string): boolean {
    return this.#applied.get(name) === this.#checksums.length - 1;
  }

  starting(name: string): void {
    if (this.presenceOn(name) === 'deleted') this.#presence.set(name, 'returning');
  }

  started(name: string): void {
    this.#presence.set(name, 'present');
  }

  deleting(name: string): void {
    this.#presence.set(name, 'deleting');
  }

  deleted(name: string): void {
    this.#presence.set(name, 'deleted');
    this.#successors.set(name, { starts: new Set(), isRecorded: false });
    this.#world.counters.add('deletions');
  }

  booted(name: string, isDeleted: boolean): void {
    const presence = this.presenceOn(name);
    if (presence === 'deleting') this.#world.counters.add('deletionsInterrupted');
    if (presence === 'deleting' && isDeleted) this.deleted(name);
    else if (presence === 'deleting' || presence === 'returning')
      this.#presence.set(name, isDeleted ? 'deleted' : 'present');
    else if (isDeleted !== (presence === 'deleted'))
      this.#fail(moveInvariants.atomicDeletion, `it was ${presence} on ${name} before the crash`);
  }

  noteEvent(name: string, event: RaftEvent): void {
    if (event.type === 'Failed') this.#fail(moveInvariants.runs, `${name}: ${event.error.line}`);
    if (event.type === 'StateCorrupt') this.#fail(moveInvariants.atomicDeletion, `${name}: ${event.reason}`);
    if (event.type !== 'RoleChanged' || event.role !== 'leader') return;
    const other = this.#leaders.get(event.term) ?? name;
    if (other !== name) this.#fail(moveInvariants.oneLeader, `${other} and ${name} lead term ${event.term}`);
    this.#leaders.set(event.term, name);
  }

  /** Its state is the number of commands, and their checksum. */
  stateMachine(name: string): SimpleStateMachine {
    let [count, checksum] = [0, 0];
    const check = (): void => {
      this.#applied.set(name, count);
      if ((this.#checksums[count] ??= checksum) !== checksum)
        this.#fail(moveInvariants.agreement, `${name} differs at command ${count}`);
    };
    check();
    return {
      apply: (command) => {
        [count, checksum] = [count + 1, crc32c(command, checksum)];
        check();
      },
      snapshot: () => new Uint8Array(Uint32Array.of(count, checksum).buffer),
      restore: (bytes) => {
        [count = 0, checksum = 0] = new Uint32Array(bytes.slice().buffer);
        check();
      },
    };
  }

  watch(name: string, channel: RaftChannel, replica: () => RaftReplica): RaftChannel {
    return {
      onMessage: (receive) => {
        this.#receivers.set(name, receive);
        channel.onMessage(receive);
      },
      send: (to, bytes) => {
        this.#noteSent(name, to, bytes, replica());
        channel.send(to, bytes);
      },
    };
  }

  /** Delivers messages again that were sent to a node at any earlier time. The node must be running. */
  replayTo(name: string): void {
    for (const { from, to, bytes } of this.#sent) {
      if (to !== name || !this.#world.prng.chance(0.3)) continue;
      this.#world.counters.add('lateMessages');
      this.#receivers.get(name)?.(from, bytes);
    }
  }

  /** The process has ended, and its replica with it. */
  gone(name: string): void {
    this.#receivers.delete(name);
  }

  #noteSent(from: string, to: string, bytes: Uint8Array, { core }: RaftReplica): void {
    const decoded = decodeMessage(bytes, bytes.length);
    if (!('message' in decoded)) return;
    const { message, label } = decoded;
    if (message.type === 'voteRequest' || this.#world.prng.chance(0.05)) {
      const at =
        this.#sent.length < keptMessagesMax ? this.#sent.length : this.#world.prng.below(keptMessagesMax);
      this.#sent[at] = { from, to, bytes };
    }
    if (core.role === 'leader') {
      for (const [name, successor] of this.#successors)
        successor.isRecorded ||= successor.starts.has(core.storages?.starts.get(name) ?? 0);
    }
    const successor = this.#successors.get(from);
    if (successor === undefined) return;
    if (label !== undefined) successor.starts.add(label.start);
    const isResponse = message.type === 'voteResponse';
    if (isResponse && !successor.isRecorded) this.#world.counters.add('successorsAsked');
    if (!(isResponse ? message.granted : message.type === 'voteRequest' && !message.pre)) return;
    if (successor.isRecorded) this.#world.counters.add('successorsVoted');
    else
      this.#fail(moveInvariants.newIdentity, `${from} sends ${to} a ${message.type} in term ${message.term}`);
  }

  #fail(invariant: string, detail: string): void {
    this.#world.fail(invariant, `group ${this.groupId}: ${detail}`);
  }
}
