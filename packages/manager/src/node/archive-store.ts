/** Turns the setting `backups.to` into a store. */
import { managerError } from '../base/errors.ts';
import type { ArchiveStore } from '../recovery/archive/store.ts';
import { withCompression } from './archive-compression.ts';
import { DirectoryStore } from './archive-stores/directory-store.ts';
import { openS3Store, parseS3Url } from './archive-stores/s3-store.ts';

/** Options of `archiveStore()`. */
export interface OpenArchiveOptions {
  /** Whether a missing directory is an empty archive, which the first `put` creates. By default it is an error. A bucket must always exist. */
  readonly create?: boolean | undefined;
  /** The `AWS_…` environment variables. Default: those of this process. */
  readonly env?: Readonly<Record<string, string | undefined>> | undefined;
}

/** A scheme has at least two letters, unlike a Windows drive. It also matches a mistyped `s3:/bucket`, which must not become a directory. */
const url = /^\s*[a-z][a-z\d+.-]+:/i;

/** A description of `backups.to` without any credentials that it may contain. */
export function describeStore(to: string | ArchiveStore): string {
  if (typeof to !== 'string') return 'the custom store';
  if (!url.test(to)) return to;
  return to.includes('@') ? `${url.exec(to)?.[0]}//(hidden)` : to.replace(/[?#].*/s, '');
}

/**
 * The store for a directory or an S3 URL, for example to wrap it with encryption. It sends no request yet. A store is returned as it is.
 * @throws ClusterError `MANAGER_CONFIG_INVALID` for a bad URL, or if the S3 credentials or `@aws-sdk/client-s3` are missing.
 */
export async function archiveStore(
  to: string | ArchiveStore,
  { create = false, env = process.env }: OpenArchiveOptions = {},
): Promise<ArchiveStore> {
  if (typeof to === 'string') {
    checkStoreLocation(to);
    return to.startsWith('s3://') ? openS3Store(to, env) : new DirectoryStore(to, create);
  }
  const methods = ['put', 'get', 'list', 'delete'] as const;
  if (methods.every((name) => typeof (to as ArchiveStore | null)?.[name] === 'function')) return to;
  throw invalidStore();
}

/** Needs no credentials. @throws ClusterError `MANAGER_CONFIG_INVALID` unless it is a directory or an S3 URL. */
export function checkStoreLocation(to: string): void {
  if (to.startsWith('s3://')) parseS3Url(to);
  else if (to.trim() === '' || url.test(to)) throw invalidStore();
}

const invalidStore = (): Error =>
  managerError(
    'MANAGER_CONFIG_INVALID',
    'The backup store must be a directory, a URL such as s3://bucket/prefix, or an object with put, get, list and delete.',
  );

/** The store as the uploader and the readers use it: its objects are compressed. */
export const openArchiveStore = async (...to: Parameters<typeof archiveStore>): Promise<ArchiveStore> =>
  withCompression(await archiveStore(...to));
