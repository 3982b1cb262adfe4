/** Checks the databases that `create()` was given, before anything is opened. */
import type { Clock, Logger } from '@cluster/core';
import type { Database, Participant } from '@cluster/transactions';
import { mainParticipant } from '@cluster/transactions/database';
import type { ManagerConfig } from '../config.ts';
import { managerError } from '../errors.ts';
import { mainGroup } from './durable-state.ts';
import { Shard } from './shard.ts';

/** A replicated database in addition to the main one, with its own Raft group and its own leader. */
export interface ShardInput {
  /** The number of the shard's Raft group, at least 3. It must be the same on every node, and must never change. */
  readonly group: number;
  /** Name of the database in transactions. */
  readonly name: string;
  readonly database: Database;
}

export interface DatabasesInput {
  readonly database?: Database | undefined;
  /** Further replicated databases, each with its own Raft group; the same on every voter. */
  readonly shards?: readonly ShardInput[] | undefined;
  /** Databases that this cluster does not replicate, by their names in transactions. */
  readonly participants?: Readonly<Record<string, Participant>> | undefined;
}

/** The group numbers that shards may have. The manager uses the smaller numbers for its own Raft groups. */
const groups = { first: 3, last: 65_535 };
/** The tested numbers. Releases before 0.7 accepted any number, so a larger one is not rejected. */
const shardsMax = { supported: 256, withDefaultTimeouts: 64 };
const namePattern = /^[A-Za-z0-9_-]{1,32}$/;
const calls = ['work', 'prepare', 'finish', 'inDoubt'] as const;

/** @throws ClusterError `MANAGER_CONFIG_INVALID` */
export function checkDatabases(
  { database, shards = [], participants = {} }: DatabasesInput,
  clock: Clock,
): readonly Shard[] {
  const names = [...shards.map(({ name }) => name), ...Object.keys(participants)];
  for (const [at, name] of names.entries()) {
    if (typeof name !== 'string' || !namePattern.test(name))
      refuse(
        `${JSON.stringify(name)} is not a valid database name: use 1 to 32 letters, digits, hyphens or underscores`,
      );
    if (name === mainParticipant) refuse(`the name ${mainParticipant} is reserved for \`database\``);
    if (names.indexOf(name) !== at) refuse(`two databases are named ${name}`);
  }
  for (const [name, participant] of Object.entries(participants))
    for (const call of calls)
      if (typeof participant?.[call] !== 'function') refuse(`participant ${name} has no method ${call}()`);
  for (const [at, { group, name, database: own }] of shards.entries()) {
    if (!Number.isInteger(group) || group < groups.first || group > groups.last)
      refuse(`the group of ${name} must be an integer from ${groups.first} to ${groups.last}`);
    if (shards.findIndex((other) => other.group === group) !== at) refuse(`two shards have group ${group}`);
    if (typeof own?.stateMachine?.apply !== 'function') refuse(`shard ${name} has no database`);
    if (own === database || shards.findIndex((other) => other.database === own) !== at)
      refuse(`the database of ${name} is already used by another Raft group`);
  }
  const main = database === undefined ? [] : [{ group: mainGroup, name: mainParticipant, database }];
  return [...main, ...shards].map((shard) => new Shard({ ...shard, clock }));
}

/** @param databases those of `checkDatabases`. */
export function warnOfShardCount(
  databases: readonly Shard[],
  raft: ManagerConfig['raft'],
  logger: Logger,
): void {
  const { length } = databases.filter(({ group }) => group !== mainGroup);
  if (length > shardsMax.supported)
    logger.log(
      'warn',
      `${length} shards exceed the supported maximum of ${shardsMax.supported}: backups may time out, and further shards may never be created`,
    );
  if (length > shardsMax.withDefaultTimeouts && raft['electionTimeoutMinMs'] === undefined)
    logger.log(
      'warn',
      `${length} shards exceed the ${shardsMax.withDefaultTimeouts} that the default Raft timeouts support, so elections may overload the CPU: set \`raft: { heartbeatMs: 500, electionTimeoutMinMs: 3000, electionTimeoutMaxMs: 6000 }\` and \`stallToleranceMs: 2000\` on every node`,
    );
}

function refuse(problem: string): never {
  throw managerError('MANAGER_CONFIG_INVALID', `${problem}.`);
}
