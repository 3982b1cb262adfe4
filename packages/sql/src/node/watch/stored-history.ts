/** The history in the database file. It exists only while tables are watched, and snapshots and backups carry it with the data. */
import type { SqlValue } from '@cluster/transactions';
import {
  type HistoryMark,
  type HistoryView,
  isSameValue,
  nextMark,
  type RecordedChanges,
  type RecordedRow,
  rowObject,
  type WatchSettings,
} from '@cluster/transactions/thread';
import { pack, unpack } from '../../packed.ts';
import type { Connection } from '../sqlite/connection.ts';
import { positionOfRowId } from './positions.ts';
import { type Layout, type RowId, visibleKey } from './watched-table.ts';

/** The values of a row; null: it does not exist. */
export type Image = readonly SqlValue[] | null;
export type StoredRow = readonly [id: RowId, before: Image, after: Image];
export type StoredTable = readonly [
  table: string,
  columns: Layout['columns'],
  primaryKey: Layout['primaryKey'],
  rows: readonly StoredRow[],
];
/** The body of a transaction, as MessagePack. */
export type StoredChanges = readonly [resets: readonly string[], tables: readonly StoredTable[]];

const marks = 'SELECT sequence, hash, end_offset AS "offset" FROM main._cluster_changes';
/** The history is trimmed in steps of this size, or of a sixteenth of its limit. */
const trimBytes = 64 * 1024;
const unwatched: WatchSettings = { tables: [], historyBytes: 0 };

export function readWatchSettings(connection: Connection): WatchSettings {
  const [row] = connection.all<{ value: Uint8Array }>("SELECT value FROM _cluster_meta WHERE key = 'watch'");
  return row === undefined ? unwatched : (unpack(row.value) as WatchSettings);
}

/** Creates or drops the history as needed. */
export function storeWatchSettings(connection: Connection, settings: WatchSettings): void {
  if (settings.tables.length === 0)
    return connection.database.exec(
      "DELETE FROM _cluster_meta WHERE key = 'watch'; DROP TABLE IF EXISTS main._cluster_changes",
    );
  connection.run("INSERT OR REPLACE INTO _cluster_meta VALUES ('watch', ?)", pack(settings));
  connection.database.exec(`CREATE TABLE IF NOT EXISTS main._cluster_changes (
    sequence INTEGER PRIMARY KEY, hash INTEGER NOT NULL, end_offset INTEGER NOT NULL, body BLOB NOT NULL)`);
}

export const historyHead = (connection: Connection): HistoryMark =>
  connection.all<HistoryMark>(`${marks} ORDER BY sequence DESC LIMIT 1`)[0] as HistoryMark;

/** Appends a transaction, and trims the oldest ones. @returns the new head. */
export function appendToHistory(
  connection: Connection,
  head: HistoryMark,
  changes: StoredChanges,
  historyBytes: number,
): HistoryMark {
  // SQLite copies the bytes before the buffer is reused.
  const body = pack(changes, (bytes) => bytes);
  const mark = nextMark(head, body);
  const { sequence, hash, offset } = mark;
  connection.run('INSERT INTO main._cluster_changes VALUES (?, ?, ?, ?)', sequence, hash, offset, body);
  const step = Math.min(trimBytes, historyBytes / 16);
  if (offset > historyBytes && Math.floor(offset / step) > Math.floor(head.offset / step))
    connection.run(
      `DELETE FROM main._cluster_changes WHERE sequence <
       (SELECT sequence FROM main._cluster_changes WHERE end_offset > ? ORDER BY sequence LIMIT 1)`,
      offset - historyBytes,
    );
  return mark;
}

/** The history as the connection's open read transaction sees it. */
export function historyView(connection: Connection): HistoryView {
  return {
    tables: readWatchSettings(connection).tables,
    head: () => historyHead(connection),
    markAt: (sequence) => connection.all<HistoryMark>(`${marks} WHERE sequence = ?`, sequence)[0],
    *after(from) {
      const select = 'SELECT * FROM main._cluster_changes WHERE sequence > ? ORDER BY sequence';
      for (const [sequence, hash, offset, body] of connection.ownStatement(select).rows([from]))
        yield {
          sequence: Number(sequence),
          hash: Number(hash),
          offset: Number(offset),
          changes: () => decode(body as Uint8Array),
        };
    },
  };
}

export const positionOf = (id: RowId): string => (typeof id === 'string' ? id : positionOfRowId(id));

function decode(body: Uint8Array): RecordedChanges {
  const [resets, tables] = unpack(body) as StoredChanges;
  const rows: RecordedRow[] = [];
  for (const [table, columns, primaryKey, stored] of tables) {
    const add = (id: RowId, before: Image, after: Image): void =>
      void rows.push({
        table,
        position: positionOf(id),
        key: visibleKey({ columns, primaryKey }, id, after ?? before ?? []),
        before: before && rowObject(columns, before),
        after: after && rowObject(columns, after),
      });
    for (const [id, storedBefore, storedAfter] of stored) {
      const [before, after] = [withOwnBytes(storedBefore), withOwnBytes(storedAfter)];
      if (before !== null && after !== null && primaryKey.some((at) => !isSameValue(before[at], after[at]))) {
        add(id, before, null);
        add(id, null, after);
      } else add(id, before, after);
    }
  }
  return { resets, rows };
}

/** The decoder returns views into the whole body. */
const withOwnBytes = (image: Image): Image =>
  image?.map((value) => (value instanceof Uint8Array ? new Uint8Array(value) : value)) ?? null;
