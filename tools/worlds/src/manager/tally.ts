/** A database for simulated nodes. */
import type { Database } from '@cluster/manager';
import type { World } from '@cluster/sim';

const decoder = new TextDecoder();
const encoder = new TextEncoder();

/** Counts how often it has applied each command. `read x` returns the count of x; any other string is a command. */
export class Tally implements Database {
  readonly counts = new Map<string, number>();
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  readonly classify = (sql: string): { readonly readOnly: boolean } => ({
    readOnly: sql.startsWith('read '),
  });
  readonly encodeWrite = (sql: string): Uint8Array => encoder.encode(sql);
  readonly decodeResult = () => ({ columns: [], rows: [], rowsAffected: 1, lastInsertRowid: null });
  readonly read = async (sql: string) => ({
    columns: ['times'],
    rows: [[this.counts.get(sql.replace('read ', '')) ?? 0]],
  });
  readonly stateMachine: Database['stateMachine'] = {
    restore: (done) => done({ ok: true, value: { appliedIndex: 0, sessions: [] } }),
    apply: ({ entries }, done) => {
      for (const { command } of entries) {
        const key = decoder.decode(command);
        const count = (this.counts.get(key) ?? 0) + 1;
        this.counts.set(key, count);
        if (count > 1) this.#world.fail('a write is applied once', `${key} was applied ${count} times`);
      }
      done({ ok: true, value: entries.map(() => new Uint8Array(0)) });
    },
  };
}
