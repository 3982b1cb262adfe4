/**
 * Programs pass one options object to several calls, so `arguments.ts` lets a call ignore the options of others. That is harmless for
 * hints, but not for these: a call fails if data is at stake, and otherwise warns once.
 */
import type { Logger } from '@cluster/core';
import { mainParticipant } from '@cluster/transactions/database';
import { managerError } from './errors.ts';

type Call =
  | 'barrier'
  | 'broadcastMessage'
  | 'changes'
  | 'client.query'
  | 'openSession'
  | 'propose'
  | 'query'
  | 'read'
  | 'routeQuery'
  | 'rows';

interface Given {
  readonly group?: unknown;
  readonly idempotencyKey?: unknown;
  readonly local?: unknown;
  readonly participant?: unknown;
  readonly rows?: unknown;
  readonly shardKey?: unknown;
}

const unsupported = (call: Call, option: string, advice: string): Error =>
  managerError('MANAGER_ARGUMENT_INVALID', `${call}() does not support the option ${option}.`, { advice });

const notForBroadcast = (option: string): Error =>
  unsupported('broadcastMessage', option, 'Send a shard query with query() or sendMessage().');

export class SiblingOptions {
  readonly #logger: Logger | undefined;
  readonly #warned = new Set<string>();

  constructor(logger: Logger | undefined) {
    this.#logger = logger;
  }

  /** @throws ClusterError `MANAGER_ARGUMENT_INVALID` */
  check(call: Call, options: object): void {
    const { group, idempotencyKey, local, participant = mainParticipant, rows, shardKey }: Given = options;
    if (participant !== mainParticipant && group === undefined && shardKey === undefined)
      throw unsupported(
        call,
        'participant',
        'Outside a transaction, select a shard with `group` or `shardKey`.',
      );
    if (call === 'propose' && idempotencyKey !== undefined)
      throw unsupported(
        call,
        'idempotencyKey',
        'Pass it to query(), or number your commands with `session`.',
      );
    if (call === 'broadcastMessage' && (group ?? 0) !== 0) throw notForBroadcast('group');
    if (call === 'broadcastMessage' && 'shardKey' in options) throw notForBroadcast('shardKey');
    if (rows === 'objects' && (call === 'read' || call === 'rows')) this.#warn(call, 'rows');
    if (local === true && (call === 'query' || call === 'rows')) this.#warn(call, 'local');
  }

  #warn(call: Call, option: keyof Given): void {
    if (this.#warned.has(`${call} ${option}`)) return;
    this.#warned.add(`${call} ${option}`);
    this.#logger?.log('warn', 'ignoring an option that this call does not support', { call, option });
  }
}
