/**
 * The manager's defaults for settings of the packages that it composes, where they differ from the packages' own. `api/manager.txt` lists
 * them.
 */
export const componentDefaults = {
  raft: {
    applyEveryMs: 10,
    /** Large enough for a 5 MB blob, also in base64. */
    commandBytesMax: 8 * 1024 * 1024,
    quiesce: true,
  },
  /** The write-ahead log that the shards share. That of the main database keeps its entries in memory. */
  shardWal: { cacheBytes: 32 * 1024 * 1024 },
  messaging: {
    /** Acknowledgements are piggybacked on Raft heartbeats, also during quiescence, so they cause no extra wake-ups. */
    ackDelayMs: 1500,
    /** A batch of entries or rows mixes the data of several callers, so its compressed length could leak a secret (CRIME). */
    compression: 'off',
  },
  swim: {
    /** The name belongs to the process that the transport admits by its certificate: see introductions.ts. */
    nameConflict: 'report',
    lazyCoordinates: true,
  },
  /** With only one datagram, each lost one would be a lost probe. */
  health: { idleDatagrams: 2 },
} as const;
