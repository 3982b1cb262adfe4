/** Replaces `@cluster/sql` in the `cluster` command: its databases have no worker thread. */
import { sqlite as open, type SqliteDatabase, type SqliteOptions } from '@cluster/sql';

export * from '@cluster/sql';

export const sqlite = (options: SqliteOptions): SqliteDatabase => open({ ...options, worker: null });
