/**
 * Interactive transactions at a node without a replica. Each runs as a `LocalTransaction` on one replica, the leader's if possible, and
 * this node forwards its calls: see `gateway-service.ts`.
 */
import { ClusterError } from '@cluster/core';
import { describeError, formatDuration } from '@cluster/core/support';
import { transactionsError } from '@cluster/transactions';
import type { DatabaseHost } from '@cluster/transactions/database';
import { noRows, type SqlColumn, type SqlSuccess } from '../../results.ts';
import { initialCounters, packScript, type Step } from '../../script.ts';
import {
  type GatewayRequest,
  type GatewayResponse,
  packRequest,
  readResponse,
  withoutError,
} from './gateway-wire.ts';
import {
  isWrite,
  type OpenTransaction,
  statementsDefault,
  type TransactionOptions,
} from './open-transaction.ts';
import { SqliteError } from './sqlite-error.ts';
import { randomId, sleep, type SqlPorts } from '../ports.ts';

/** The replica enforces the time limits of a transaction, and a call fails as soon as the connection to it is lost. */
const callTimeoutMs = 24 * 60 * 60 * 1000;
/** How long a gateway looks for a replica, and how long it pauses after it has asked them all. */
const searchMs = { max: 10_000, pause: 50 };

const call = async (host: DatabaseHost, nodeId: string, request: GatewayRequest): Promise<GatewayResponse> =>
  readResponse(await host.channel.forward(nodeId, packRequest(request), callTimeoutMs));

export class Gateway {
  readonly #host: DatabaseHost;
  readonly #ports: SqlPorts;

  constructor(host: DatabaseHost, ports: SqlPorts) {
    this.#host = host;
    this.#ports = ports;
  }

  /** @throws SqliteError */
  async begin(isImmediate: boolean, options: TransactionOptions): Promise<OpenTransaction> {
    const { client, foreignKeys, state, timeoutMs } = options;
    const script = packScript({ steps: [], counters: state.counters, foreignKeys });
    // An attempt without a response may have begun a transaction, which then times out.
    let id = '';
    const { nodeId } = await this.#askAny(() => {
      id = randomId(this.#ports.random);
      return { type: 'begin', id, script, isImmediate, client, timeoutMs };
    });
    return new ForwardedTransaction(this.#host, nodeId, id, options, isImmediate);
  }

  /** @throws SqliteError if the statement does not compile */
  async describe(sql: string): Promise<readonly SqlColumn[]> {
    return (await this.#askAny(() => ({ type: 'describe', sql }))).columns ?? [];
  }

  /** Tries the replicas in sequence, until one responds. */
  async #askAny(request: () => GatewayRequest): Promise<GatewayResponse & { readonly nodeId: string }> {
    const [host, clock] = [this.#host, this.#ports.clock];
    let cause: unknown;
    const failed = (error: unknown): null => ((cause = error), null);
    for (const dueMs = clock.nowMs() + searchMs.max; clock.nowMs() < dueMs;) {
      const replicas = host.channel.replicas();
      // While this node drains, it still reaches the replicas to which it is connected.
      let isStopped = replicas.length > 0;
      for (const nodeId of replicas) {
        const response = await call(host, nodeId, request()).catch(failed);
        if (response !== null && response.isUnavailable !== true)
          return { ...withoutError(response), nodeId };
        isStopped &&= response === null && ClusterError.is(cause) && cause.code === 'TRANSPORT_CLOSED';
      }
      if (isStopped) throw new SqliteError('SQLITE_BUSY', 'this node has stopped', { cause });
      await sleep(clock, searchMs.pause);
    }
    throw new SqliteError('SQLITE_BUSY', `no replica was available for ${formatDuration(searchMs.max)}`, {
      cause,
    });
  }
}

class ForwardedTransaction implements OpenTransaction {
  isOpen = true;
  readonly #host: DatabaseHost;
  readonly #nodeId: string;
  readonly #id: string;
  readonly #state: TransactionOptions['state'];
  readonly #statementsMax: number;
  #statements = 0;
  #hasWritten = false;
  readonly #isImmediate: boolean;
  /** Whether its client may have seen writes that are not committed. */
  #isProvisional = false;

  constructor(
    host: DatabaseHost,
    nodeId: string,
    id: string,
    { state, statementsMax = statementsDefault }: TransactionOptions,
    isImmediate: boolean,
  ) {
    this.#isImmediate = isImmediate;
    this.#host = host;
    this.#nodeId = nodeId;
    this.#id = id;
    this.#state = state;
    this.#statementsMax = statementsMax;
  }

  async run(step: Step): Promise<SqlSuccess> {
    // Few transactions get this far, so the others save the round trip.
    if (this.#statements++ === statementsDefault && this.#statementsMax > statementsDefault) {
      const statementsMax = this.#statementsMax === Infinity ? null : this.#statementsMax;
      await this.#call({ type: 'limit', id: this.#id, statementsMax });
    }
    this.#hasWritten ||= isWrite(step);
    this.#isProvisional ||= this.#hasWritten || (this.#isImmediate && step.kind === 'sql');
    const script = packScript({ steps: [step], counters: initialCounters, foreignKeys: 'on' });
    return (await this.#call({ type: 'run', id: this.#id, script })).result ?? noRows;
  }

  async describe(sql: string): Promise<readonly SqlColumn[]> {
    this.#isProvisional ||= this.#isImmediate;
    return (await this.#call({ type: 'describeInTransaction', id: this.#id, sql })).columns ?? [];
  }

  async commit(): Promise<void> {
    try {
      await this.#call({ type: 'commit', id: this.#id });
    } finally {
      if (this.#hasWritten) this.#host.wroteElsewhere();
    }
  }

  async rollback(): Promise<void> {
    if (!this.isOpen || !this.#isProvisional) return this.abandon();
    this.isOpen = false;
    await this.#call({ type: 'rollback', id: this.#id });
  }

  abandon(): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    // Without this call, the replica rolls it back at its time limit. So the client need not wait.
    call(this.#host, this.#nodeId, { type: 'rollback', id: this.#id }).catch(() => undefined);
  }

  async #call(request: GatewayRequest): Promise<GatewayResponse> {
    let response: GatewayResponse;
    try {
      response = await call(this.#host, this.#nodeId, request);
    } catch (cause) {
      this.abandon();
      throw this.#lost(request, cause);
    }
    this.isOpen &&= response.isOpen === true;
    this.#state.counters = response.counters ?? this.#state.counters;
    return withoutError(response);
  }

  /** A commit that may have reached the replica must not look like one that can be retried. */
  #lost({ type }: GatewayRequest, cause: unknown): Error {
    const reason = `node ${this.#nodeId}, which ran it, did not respond: ${describeError(cause)}`;
    const wasNotSent = ClusterError.is(cause) && cause.retry === 'safe';
    return type === 'commit' && this.#hasWritten && !wasNotSent
      ? transactionsError('MANAGER_TRANSACTION_UNKNOWN', `The outcome of the commit is unknown: ${reason}`, {
          cause,
        })
      : new SqliteError('SQLITE_BUSY', `the transaction was rolled back: ${reason}`, { cause });
  }
}
