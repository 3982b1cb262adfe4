/** What an archive needs from `@cluster/raft`: the encodings of entries and backups. */
export { crc32c, type Entry as LogEntry } from '@cluster/raft';
export { backupWithTails, decodeEntries, encodeEntries, LogCopy } from '@cluster/raft/support';
