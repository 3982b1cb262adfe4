/** The defaults of the package's options. `api/sql.txt` lists them, because changing one can break programs. */

/** Of `sqlite()`. */
export const sqliteDefaults = {
  resultBytesMax: 8 * 1024 * 1024,
  writeTimeMaxMs: 5000,
  lightFirst: false,
  scrubBytesPerSecond: 4 * 1024 * 1024,
} as const;

/** Of `libsqlClient()` and `serveSql()`. */
export const connectionDefaults = { transactionMaxMs: 10_000, consistency: 'linearizable' } as const;

/** Of `serveSql()`. */
export const serverDefaults = {
  bind: '127.0.0.1:8080',
  integralFloatsAsIntegers: false,
  extendedErrorCodes: false,
  connectionsMax: 4096,
  idleTimeoutMs: 75_000,
} as const;

/** Of `SqlServer.drain()`. */
export const drainDefaults = { timeoutMs: 10_000 } as const;

/** Of `importSql()` and `importCsv()`. */
export const importDefaults = { foreignKeys: false } as const;
