// A `KvDatabase` with snapshots, which stores its state in one file of a simulated disk.
import { type ByteSource, complete, packPlain, unpackPlain } from '@cluster/core';
import { toPromise } from '@cluster/core/support';
import type { World } from '@cluster/sim';
import type { Holder, SessionRecord, StateMachine } from '@cluster/transactions';
import type { DatabaseHost } from '@cluster/transactions/database';
import { KvDatabase } from '@cluster/transactions/testing';

type Disk = ReturnType<World['diskOf']>;

interface State {
  readonly values: readonly (readonly [string, number])[];
  readonly holder: Holder | null;
  readonly appliedIndex: number;
  readonly sessions: readonly SessionRecord[];
}

async function readAll(source: ByteSource): Promise<Uint8Array> {
  const next = (): Promise<Uint8Array | null> => toPromise((done) => source.next(done));
  const chunks: Uint8Array[] = [];
  for (let chunk = await next(); chunk !== null; chunk = await next()) chunks.push(new Uint8Array(chunk));
  return Buffer.concat(chunks);
}

export class StoredKvDatabase extends KvDatabase {
  readonly #disk: Disk;
  readonly #path: string;
  #appliedIndex = 0;
  /** Called before a batch, with each of its commands. False: the batch never completes. */
  survives = (_command: string, _index: number): boolean => true;
  /** False: opening the database fails. */
  opens = (): boolean => true;
  /** What the manager offers to a shard's database. */
  host: DatabaseHost | null = null;
  #sessions = new Map<number, SessionRecord>();

  /** The file `<dir>/state` exists once the replica has opened. */
  constructor(disk: Disk, dir: string) {
    super();
    this.#disk = disk;
    this.#path = `${dir}/state`;
  }

  attachShard(host: DatabaseHost): void {
    this.host = host;
  }

  override readonly stateMachine: StateMachine = {
    restore: (done) => {
      if (!this.opens()) throw new Error('The database cannot be opened.');
      const file = this.#disk.names.get(this.#path);
      if (typeof file === 'object')
        this.#load(unpackPlain(file.current.read(0, file.current.length)) as State);
      this.#store();
      done({ ok: true, value: { appliedIndex: this.#appliedIndex, sessions: [...this.#sessions.values()] } });
    },
    apply: ({ entries, lastIndex, sessions }, done) => {
      if (!entries.every(({ command, index }) => this.survives(new TextDecoder().decode(command), index)))
        return;
      for (const { type, index, ...session } of sessions)
        if (type === 'open')
          this.#sessions.set(session.clientId, { ...session, lastIndex: index, results: [] });
      const value = entries.map(({ command, index, session }) => {
        const result = this.applyCommand(new TextDecoder().decode(command));
        const record = session && this.#sessions.get(session.clientId);
        if (session && record) {
          const results = [...record.results, { sequence: session.sequence, result }];
          this.#sessions.set(record.clientId, { ...record, lastIndex: index, results });
        }
        return result;
      });
      for (const { type, clientId } of sessions) if (type === 'close') this.#sessions.delete(clientId);
      this.#appliedIndex = lastIndex;
      this.#store();
      done({ ok: true, value });
    },
    snapshots: {
      take: (done) => {
        const chunks = [this.#encode()];
        const next: ByteSource['next'] = (read) => read({ ok: true, value: chunks.shift() ?? null });
        done({ ok: true, value: { next, close: () => undefined } });
      },
      install: ({ index, sessions }, source, done) =>
        void complete(async () => {
          this.#load({ ...(unpackPlain(await readAll(source)) as State), appliedIndex: index, sessions });
          this.#store();
        }, done),
    },
  };

  #load({ appliedIndex, holder, sessions, values }: State): void {
    this.values = new Map(values);
    this.lockHolder = holder;
    this.#appliedIndex = appliedIndex;
    this.#sessions = new Map(sessions.map((session) => [session.clientId, session]));
  }

  #encode(): Uint8Array {
    return packPlain({
      values: [...this.values],
      holder: this.lockHolder,
      appliedIndex: this.#appliedIndex,
      sessions: [...this.#sessions.values()],
    } satisfies State);
  }

  #store(): void {
    this.#disk.writeFile(this.#path, this.#encode());
  }
}
