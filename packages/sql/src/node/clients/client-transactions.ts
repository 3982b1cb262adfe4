/**
 * Runs the interactive transactions of clients outside the cluster; see `remote-cluster.ts`. They send the requests of a gateway. Unlike a
 * gateway, a client is not trusted: this node checks its permissions and statements, and limits what it holds.
 */
import type { TimerHandle } from '@cluster/core';
import { argumentError, refusalFor, Shares } from '@cluster/core/support';
import { readScript } from '../../script.ts';
import { ClusterAccess, type SqlCluster } from './cluster.ts';
import { runStep, unknownTransaction } from './gateway-service.ts';
import { failureResponse, type GatewayRequest, type GatewayResponse } from './gateway-wire.ts';
import {
  clientTransactionMaxMs,
  isWrite,
  type OpenTransaction,
  stepOf,
  type TransactionOptions,
} from './open-transaction.ts';
import { databaseNameOf } from './selected-database.ts';
import { LocalTransaction } from './transaction.ts';

const transactionsMax = 2048;
/** A transaction that has timed out reports that for this long. Afterwards its ID is unknown, which fails its statements too. */
const lingerMs = 10_000;

type Request<Type extends GatewayRequest['type']> = Extract<GatewayRequest, { type: Type }>;

interface Served extends TransactionOptions {
  readonly transaction: OpenTransaction;
  /** Null while a request is in flight. */
  expiry: TimerHandle | null;
}

export class ClientTransactions {
  readonly #access: ClusterAccess;
  readonly #shares = new Shares(transactionsMax);
  /** By {@link keyOf}. */
  readonly #served = new Map<string, Served>();

  constructor(cluster: SqlCluster) {
    this.#access = ClusterAccess.of(cluster);
  }

  /**
   * @param client whose permissions apply; null: all.
   * @param isCancelled whether the client no longer waits for the response.
   */
  async respond(
    request: GatewayRequest,
    client: string | null,
    isCancelled: () => boolean,
  ): Promise<GatewayResponse> {
    try {
      this.#checkPermission(client, request.type === 'begin' && request.isImmediate ? 'write' : 'read');
      switch (request.type) {
        case 'probe':
          return {};
        case 'begin':
          return await this.#begin(request, client, isCancelled);
        case 'run':
        case 'commit':
        case 'rollback':
          return await this.#continue(request, client, isCancelled);
        case 'describe':
        case 'describeInTransaction':
        case 'limit':
        case 'space':
          throw invalid(`a client cannot send the request ${request.type}`);
      }
    } catch (error) {
      return failureResponse(error);
    }
  }

  async #begin(
    { id, script, isImmediate, timeoutMs }: Request<'begin'>,
    client: string | null,
    isCancelled: () => boolean,
  ): Promise<GatewayResponse> {
    if (!(timeoutMs >= 1 && timeoutMs <= clientTransactionMaxMs))
      throw invalid(`transactionMaxMs must be from 1 to ${clientTransactionMaxMs}`);
    const { counters, foreignKeys } = readScript([script]);
    const options = { client, foreignKeys, state: { counters }, timeoutMs };
    if (!this.#shares.fits(client ?? '')) return { isUnavailable: true };
    this.#shares.add(client ?? '');
    const key = keyOf(client, id);
    const transaction = await this.#open(isImmediate, options).catch((error: unknown) => {
      this.#shares.remove(client ?? '');
      throw error;
    });
    if (transaction === null || this.#served.has(key)) {
      transaction?.abandon();
      this.#shares.remove(client ?? '');
      return { isUnavailable: true };
    }
    const served = { ...options, transaction, expiry: null };
    this.#served.set(key, served);
    this.#await(key, served, isCancelled);
    return {};
  }

  /** Null: this node is stopping, or is cut off from the leader. Another one may do better. */
  async #open(isImmediate: boolean, options: TransactionOptions): Promise<OpenTransaction | null> {
    const replica = await this.#access.localReplica().catch(() => undefined);
    return replica === undefined ? null : LocalTransaction.open(this.#access, replica, isImmediate, options);
  }

  async #continue(
    request: Request<'run'> | Extract<GatewayRequest, { type: 'commit' | 'rollback' }>,
    client: string | null,
    isCancelled: () => boolean,
  ): Promise<GatewayResponse> {
    const key = keyOf(client, request.id);
    const served = this.#served.get(key);
    if (served === undefined) throw unknownTransaction();
    const { expiry, state, transaction } = served;
    // Only a rollback may overtake a request.
    if (request.type === 'rollback') this.#forget(key, served);
    else if (expiry === null) throw invalid('a transaction runs one request at a time');
    expiry?.cancel();
    served.expiry = null;
    const work = async (): Promise<GatewayResponse> => {
      if (request.type !== 'run') return transaction[request.type]().then(() => ({}));
      return runStep(request.script, (given) => {
        const step = given.kind === 'sql' ? stepOf(given) : given;
        if (isWrite(step)) this.#checkPermission(client, 'write');
        return transaction.run(step);
      });
    };
    const response = await work().catch(failureResponse);
    this.#await(key, served, isCancelled);
    return { ...response, isOpen: transaction.isOpen, counters: state.counters };
  }

  /** Waits for the next request. The transactions of a dead client must not hold the write lock, one after the other. */
  #await(key: string, served: Served, isCancelled: () => boolean): void {
    if (this.#served.get(key) !== served) return;
    const end = (): void => {
      this.#forget(key, served);
      if (served.transaction.isOpen) served.transaction.abandon();
    };
    if (!served.transaction.isOpen || isCancelled()) end();
    else served.expiry = this.#access.ports.backgroundClock.setTimer(served.timeoutMs + lingerMs, end);
  }

  #forget(key: string, { client }: Served): void {
    this.#served.delete(key);
    this.#shares.remove(client ?? '');
  }

  /** @throws ClusterError `MANAGER_RIGHT_MISSING` */
  #checkPermission(client: string | null, to: 'read' | 'write'): void {
    if (client === null) return;
    const { cluster } = this.#access;
    const refusal = refusalFor(cluster.clients, client, { to, database: databaseNameOf(cluster) });
    if (refusal !== null) throw refusal;
  }
}

/** A client can continue only its own transactions. Its name has no slash. */
const keyOf = (client: string | null, id: string): string => `${client ?? ''}/${id}`;

const invalid = (problem: string): Error => argumentError('SQL_ARGUMENT_INVALID', problem);
