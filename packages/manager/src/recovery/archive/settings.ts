/** The `backups` setting, whose `to` may be a store object. */
import type { ManagerConfig } from '../../base/config.ts';
import { managerError } from '../../base/errors.ts';
import type { ManagerConfigInput } from '../../generated/options.ts';
import type { Shard } from '../../replication/shard.ts';
import type { ArchiveStore } from './store.ts';

/** The settings of continuous backup. */
export interface BackupsInput extends Omit<NonNullable<ManagerConfigInput['backups']>, 'to'> {
  /** A directory that all voters share, `s3://bucket/prefix`, or a store of your own. */
  readonly to: string | ArchiveStore;
}

const isStore = (to: unknown): to is ArchiveStore =>
  (['put', 'get', 'list', 'delete'] as const).every(
    (method) => typeof (to as Partial<ArchiveStore> | null | undefined)?.[method] === 'function',
  );

/** Takes a store object out of the settings, which must be plain data. */
export function withoutStore<Input extends { readonly backups?: BackupsInput | undefined }>(
  input: Input,
): readonly [Omit<Input, 'backups'> & Pick<ManagerConfigInput, 'backups'>, ArchiveStore | undefined] {
  const to = input.backups?.to;
  if (!isStore(to)) return [input as Omit<Input, 'backups'>, undefined];
  return [{ ...input, backups: { ...input.backups, to: 'a custom store' } }, to];
}

/** @throws ClusterError `MANAGER_CONFIG_INVALID` if the transactions of a database could not be restored atomically. */
export function checkArchivable(databases: readonly Shard[], { backups }: ManagerConfig): void {
  const opaque = databases.find(({ database }) => database.transactions && !database.transactions.decode);
  if (backups !== undefined && opaque !== undefined)
    throw managerError(
      'MANAGER_CONFIG_INVALID',
      `\`backups\` requires transactions.decode(), which database ${opaque.name} lacks.`,
      { advice: 'Implement it as the inverse of transactions.encode().' },
    );
}
