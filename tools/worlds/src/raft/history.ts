/**
 * Records the commands that state machines applied, and the responses to clients. All replicas must have the same order, which
 * contains each acknowledged operation once.
 */
import type { TraceSubject } from '@cluster/core/support';
import type { World } from '@cluster/sim';
import { atIndex, ofNode } from '../subjects.ts';
import {
  decodeNumber,
  describeCommand,
  registerKeys,
  type RegisterValue,
  sameBytes,
  unwritten,
  writeRegister,
} from './commands.ts';
import { RegisterHistory } from './register-history.ts';

interface AppliedAt {
  readonly command: Uint8Array;
  readonly term: number;
  readonly by: string;
}

interface Acknowledged {
  readonly operation: number;
  readonly index: number;
}

interface Passed {
  readonly index: number;
  readonly appliedIndex: number;
}

/** The state of a replica's state machine. */
export interface Held {
  readonly operations: readonly number[];
  readonly registers: ReadonlyMap<number, RegisterValue>;
}

export class History {
  /** The history of the registers, as clients see it. */
  readonly registers: RegisterHistory;
  readonly #world: World;
  readonly #applied = new Map<number, AppliedAt>();
  readonly #indexOf = new Map<number, number>();
  readonly #results = new Map<number, Uint8Array>();
  readonly #acknowledged: Acknowledged[] = [];
  readonly #refused = new Set<number>();
  #acknowledgedIndex = 0;
  #observedIndex = 0;
  /** When more was observed than before, and how much, in order. */
  readonly #observations: { readonly atMs: number; readonly index: number }[] = [];

  /** @param where the prefix of messages about registers, for worlds with several groups. */
  constructor(world: World, where = '') {
    this.#world = world;
    this.registers = new RegisterHistory(world, where);
  }

  get acknowledged(): number {
    return this.#acknowledged.length;
  }

  /** The highest index in a response to a client. */
  get acknowledgedIndex(): number {
    return this.#acknowledgedIndex;
  }

  /** The highest index that a client knows from a response, or whose effect it has read. */
  get observedIndex(): number {
    return Math.max(this.#acknowledgedIndex, this.#observedIndex);
  }

  /** The highest index that had been observed at a time. */
  observedBy(atMs: number): number {
    return this.#observations.findLast((observation) => observation.atMs <= atMs)?.index ?? 0;
  }

  /**
   * Checks a read: when it was requested, `behind` had been observed, and it was answered from a state that contains
   * `appliedIndex`.
   */
  read(client: string, behind: number, { index, appliedIndex }: Passed, subject?: TraceSubject): void {
    this.#world.counters.add('reads');
    this.#observedIndex = Math.max(this.#observedIndex, appliedIndex);
    this.#observe();
    if (appliedIndex >= index && appliedIndex >= behind) return;
    this.#world.fail(
      'a read never misses what was observed before it',
      `${client} read at ${index} with ${appliedIndex} applied, asked when ${behind} was observed`,
      subject ?? atIndex(behind),
    );
  }

  /**
   * Checks a barrier that was passed: when it was requested, `behind` had been acknowledged. Linearizable reads depend on this.
   */
  passed(client: string, behind: number, { index, appliedIndex }: Passed): void {
    this.#world.counters.add('barriers');
    if (index > behind && appliedIndex >= index) return;
    this.#world.fail(
      'a barrier lies behind all that was acknowledged before, and is applied where it is passed',
      `${client} passed ${index} with ${appliedIndex} applied, asked when ${behind} was acknowledged`,
      atIndex(behind),
    );
  }

  /** A state machine has applied a command, and answered. */
  applied(node: string, index: number, term: number, command: Uint8Array, result: Uint8Array): void {
    const known = this.#applied.get(index);
    if (known === undefined) {
      this.#first(node, index, term, command, result);
      return;
    }
    if (known.term !== term || !sameBytes(known.command, command)) {
      this.#world.fail(
        'state machine safety',
        `${known.by} applied ${describeCommand(known.command)} at ${index}, and ${node} ${describeCommand(command)}`,
        atIndex(index),
      );
    }
    if (!sameBytes(this.#results.get(index) ?? result, result)) {
      this.#world.fail(
        'results are equal everywhere',
        `${node} answers otherwise than ${known.by} at ${index}`,
        atIndex(index),
      );
    }
  }

  /** A state machine has installed a snapshot in place of the entries up to `index`. */
  installed(node: string, index: number, { operations, registers }: Held): void {
    this.#world.counters.add('installs');
    const known = [...this.#applied].filter(([at]) => at <= index).sort(([a], [b]) => a - b);
    const expected = new Map<number, RegisterValue>();
    for (const [, { command }] of known) writeRegister(expected, command);
    const hasOperations =
      known.length === operations.length &&
      known.every(([, { command }], at) => decodeNumber(command) === operations[at]);
    const hasRegisters =
      expected.size === registers.size && [...expected].every(([key, value]) => registers.get(key) === value);
    if (hasOperations && hasRegisters) return;
    this.#world.fail(
      'a snapshot holds what was applied up to its index',
      `${node} holds ${operations.length} operations at ${index}, where ${known.length} had been applied${hasRegisters ? '' : ', and other registers'}`,
      atIndex(index),
    );
  }

  /** A client got the response that its operation was applied. */
  told(client: string, operation: number, index: number, result: Uint8Array): void {
    this.#world.counters.add('acknowledged');
    this.#acknowledged.push({ operation, index });
    this.#acknowledgedIndex = Math.max(this.#acknowledgedIndex, index);
    this.#observe();
    const at = this.#indexOf.get(operation);
    if (at === undefined) {
      this.#world.fail(
        'what is acknowledged was applied',
        `${client} was told of #${operation}, which nobody applied`,
        atIndex(index),
      );
      return;
    }
    const truth = this.#results.get(at);
    if (truth !== undefined && !sameBytes(truth, result)) {
      this.#world.fail(
        'a client gets the result of its own operation',
        `${client} was told ${describeCommand(result)} for #${operation}, which gave ${describeCommand(truth)}`,
        atIndex(index),
      );
    }
  }

  /** A client got the response that its operation was not applied, and never will be. */
  refused(client: string, operation: number): void {
    this.#world.counters.add('refusedSafely');
    this.#refused.add(operation);
    const at = this.#indexOf.get(operation);
    if (at !== undefined) this.#doneAfterAll(client, operation, at);
  }

  #doneAfterAll(by: string, operation: number, index: number): void {
    this.#world.fail(
      'what is refused as not done is never done',
      `${by}: #${operation} is applied at ${index}, and its client was told that it never would be`,
      atIndex(index),
    );
  }

  /** Checks a replica at the end of the run: its state must contain each acknowledged operation once. */
  verify(node: string, { operations, registers }: Held): void {
    const reader = this.registers.newClient();
    for (const key of registerKeys)
      this.registers.saw(reader, key, registers.get(key) ?? unwritten, undefined, ofNode(node));
    const present = new Set(operations);
    if (present.size !== operations.length)
      this.#world.fail('exactly once', `${node} holds an operation twice`, ofNode(node));
    for (const { operation, index } of this.#acknowledged) {
      if (!present.has(operation)) {
        this.#world.fail(
          'no acknowledged write is lost',
          `${node} lacks #${operation}, acknowledged at ${index}`,
          atIndex(index),
        );
      }
    }
  }

  #observe(): void {
    const index = this.observedIndex;
    if (index > (this.#observations.at(-1)?.index ?? 0))
      this.#observations.push({ atMs: this.#world.nowMs, index });
  }

  #first(node: string, index: number, term: number, command: Uint8Array, result: Uint8Array): void {
    const operation = decodeNumber(command);
    if (this.#refused.has(operation)) this.#doneAfterAll(node, operation, index);
    const earlier = this.#indexOf.get(operation);
    if (earlier !== undefined) {
      this.#world.fail(
        'exactly once',
        `${node} applies #${operation} at ${index}, which was applied at ${earlier}`,
        atIndex(index),
      );
    }
    this.#applied.set(index, { command, term, by: node });
    this.#indexOf.set(operation, index);
    this.#results.set(index, result);
  }
}
