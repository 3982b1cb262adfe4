/**
 * Records what clients did with the registers and what they read, by the true time, and checks that it is linearizable:
 * one order must explain everything, with each operation between its call and its return (Herlihy and Wing 1990).
 * Unlike the other checks, this one knows nothing of indexes, and only uses what clients can see.
 */
import type { TraceSubject } from '@cluster/core/support';
import { checkHistory, type Operation, type Value } from '@cluster/nemesis/history';
import type { World } from '@cluster/sim';
import { type RegisterValue, type RegisterWrite, unwritten } from './commands.ts';

/** A write that has no response yet, or was abandoned. It may still take effect, however late. */
export interface RegisterCall {
  readonly place: number;
}

const nsPerMs = 1e6;
const keyOf = (key: number): string => `k${key}`;
const idOf = ({ client, call }: Operation): string => `${client} ${call}`;
const valueOf = (value: RegisterValue): Value => (value === unwritten ? null : `#${value}`);

export class RegisterHistory {
  readonly #world: World;
  readonly #where: string;
  /** Null: the write certainly never happened. */
  readonly #operations: (Operation | null)[] = [];
  /** By client and time of call: where a trace shows the operation. */
  readonly #subjects = new Map<string, TraceSubject | undefined>();
  #clients = 0;

  /** @param where the prefix of messages, for worlds with several groups. */
  constructor(world: World, where: string) {
    this.#world = world;
    this.#where = where;
  }

  get operations(): readonly Operation[] {
    return this.#operations.filter((operation) => operation !== null);
  }

  /** A new client number. A client that abandons an operation without knowing its outcome also continues under a new number. */
  newClient(): number {
    return ++this.#clients;
  }

  /** A client begins to write an operation's number. */
  writes(client: number, operation: number, { key, expect }: RegisterWrite): RegisterCall {
    const place = this.#operations.push({
      client,
      op: expect === null ? 'put' : 'cas',
      key: keyOf(key),
      value: valueOf(operation),
      expect: expect === null ? null : valueOf(expect),
      call: this.#nowNs,
      return: null,
      status: 'info',
    });
    return { place: place - 1 };
  }

  /** The client got the response that this was applied: the value was written, or was not as expected. */
  wrote({ place }: RegisterCall, hasWritten: boolean, subject?: TraceSubject): void {
    const operation = this.#operations[place];
    if (operation === null || operation === undefined) return;
    this.#operations[place] = { ...operation, return: this.#nowNs, status: hasWritten ? 'ok' : 'fail' };
    this.#subjects.set(idOf(operation), subject);
    this.#world.counters.add(operation.op === 'put' ? 'puts' : hasWritten ? 'swaps' : 'swapsFailed');
  }

  /** The client got the response that this was not applied, and never will be. */
  wroteNothing({ place }: RegisterCall): void {
    this.#operations[place] = null;
  }

  /** A client that read at `calledMs` got a value. */
  saw(
    client: number,
    key: number,
    value: RegisterValue,
    calledMs = this.#world.nowMs,
    subject?: TraceSubject,
  ): void {
    const operation: Operation = {
      client,
      op: 'get',
      key: keyOf(key),
      value: valueOf(value),
      expect: null,
      call: Math.round(calledMs * nsPerMs),
      return: this.#nowNs,
      status: 'ok',
    };
    this.#operations.push(operation);
    this.#subjects.set(idOf(operation), subject);
    this.#world.counters.add('gets');
  }

  /** Checks the whole history at the end of the run. */
  check(): void {
    const { operations } = this;
    const { verdict, violations, unknownKeys } = checkHistory(operations);
    if (verdict === 'linearizable') return;
    const said = violations.map(({ operation, states }) => {
      const known = states.map((state) => JSON.stringify(state)).join(' or ') || 'no such value, ever';
      return `no order explains ${JSON.stringify(operation)}; the register could have held ${known}`;
    });
    const unknown = unknownKeys.map((key) => `the search for an order was given up for ${key}`);
    const subject = violations[0] && this.#subjects.get(idOf(this.#culpritOf(violations[0])));
    this.#world.fail('linearizable', this.#where + [...said, ...unknown].join('; '), subject);
  }

  /** The checker blames a write that a later read contradicts. Then that read is the operation to look at. */
  #culpritOf({ operation, states }: { operation: Operation; states: readonly Value[] }): Operation {
    if (operation.op === 'get') return operation;
    const isStale = ({ op, key, call, value }: Operation): boolean =>
      op === 'get' &&
      key === operation.key &&
      call > (operation.return ?? Infinity) &&
      states.includes(value);
    return this.operations.find(isStale) ?? operation;
  }

  get #nowNs(): number {
    return Math.round(this.#world.nowMs * nsPerMs);
  }
}
