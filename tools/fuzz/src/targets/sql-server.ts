/** A real node with a SQL server on loopback, and a raw Hrana client for it. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { silentLogger } from '@cluster/core';
import type { SqlValue } from '@cluster/manager';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { sqlite, type SqliteDatabase } from '@cluster/sql';
import { serveSql, type SqlServer } from '@cluster/sql/server';

export class ServedNode {
  readonly folder: string;
  /** The database file. */
  readonly path: string;
  readonly manager: ClusterNetworkManager;
  readonly #server: SqlServer;

  private constructor(folder: string, manager: ClusterNetworkManager, server: SqlServer) {
    this.folder = folder;
    this.path = join(folder, 'node', 'data.db');
    this.manager = manager;
    this.#server = server;
  }

  /** @param prepare is called before the node starts. */
  static async start(prepare?: (database: SqliteDatabase, folder: string) => void): Promise<ServedNode> {
    const folder = mkdtempSync(join(tmpdir(), 'fuzz-sql-server-'));
    const database = sqlite({ dir: join(folder, 'node'), worker: null });
    prepare?.(database, folder);
    const manager = await ClusterNetworkManager.create({
      database,
      logger: silentLogger,
      clients: { reader: { may: 'read' }, writer: {} },
    });
    await manager.start();
    const tokens = { reader: 'reader', writer: 'writer' };
    const server = await serveSql(manager, { bind: '127.0.0.1:0', tokens, transactionMaxMs: 60_000 });
    return new ServedNode(folder, manager, server);
  }

  connect(token: 'reader' | 'writer'): HranaConnection {
    return new HranaConnection(this.#server.url, token);
  }

  async close(): Promise<void> {
    await this.#server.close();
    await this.manager.stop();
    rmSync(this.folder, { recursive: true });
  }
}

type HranaValue = { readonly type: string; readonly value?: string | number; readonly base64?: string };

export type HranaAnswer =
  | { readonly type: 'error'; readonly error: { readonly code: string; readonly message: string } }
  | {
      readonly type: 'ok';
      readonly response: {
        readonly is_autocommit?: boolean;
        readonly result?: {
          readonly cols: readonly { readonly name: string; readonly decltype: string | null }[];
          readonly rows: readonly (readonly HranaValue[])[];
          readonly affected_row_count: number;
        };
      };
    };

/** One stream, as the clients for Go, Rust and Python keep it. */
export class HranaConnection {
  readonly #url: string;
  readonly #token: string;
  #baton: string | null = null;

  constructor(url: string, token: string) {
    this.#url = url;
    this.#token = token;
  }

  async send(...requests: readonly object[]): Promise<readonly HranaAnswer[]> {
    const response = await fetch(`${this.#url}/v3/pipeline`, {
      method: 'POST',
      headers: { authorization: `Bearer ${this.#token}` },
      body: JSON.stringify({ baton: this.#baton, requests }),
    });
    if (!response.ok) throw new Error(`HTTP ${response.status}: ${await response.text()}`);
    const { baton, results } = (await response.json()) as { baton: string | null; results: HranaAnswer[] };
    this.#baton = baton;
    return results;
  }
}

/** A bigint is an INTEGER, and a number a REAL. */
export function toHrana(value: SqlValue): HranaValue {
  if (value === null) return { type: 'null' };
  if (value instanceof Uint8Array)
    return { type: 'blob', base64: Buffer.from(value).toString('base64').replaceAll('=', '') };
  if (typeof value === 'number' && Number.isFinite(value)) return { type: 'float', value };
  return { type: typeof value === 'bigint' ? 'integer' : 'text', value: String(value) };
}

export const execute = (sql: string, params: readonly SqlValue[] = []): object => ({
  type: 'execute',
  stmt: { sql, args: params.map(toHrana) },
});
