/**
 * An ordinary client beside an intermittent greedy one. The ordinary client's latency shows whether one client can starve the
 * others.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Child, Supervisor } from '@cluster/programs';
import type { FromSqlClient, GreedReport, SqlClientConfig, SqlClientHabit, ToSqlClient } from './protocol.ts';

export interface GreedOptions {
  readonly folder: string;
  readonly program: string;
  readonly processes: Supervisor;
  readonly prefix: readonly string[] | undefined;
  readonly configOf: (habit: SqlClientHabit) => Promise<SqlClientConfig>;
  readonly onFailed: (line: string) => void;
}

/** The greedy client is active for this long, and then idle for as long. */
const phaseMs = 2000;
const timesMax = 5;
/** Latency below this never counts as a delay, however low the usual latency is. */
const noticedMs = 10;

export class Greed {
  readonly #clients: readonly Child<ToSqlClient, FromSqlClient>[];
  readonly #timer: NodeJS.Timeout;
  report: GreedReport | null = null;

  private constructor(
    clients: readonly Child<ToSqlClient, FromSqlClient>[],
    onFailed: GreedOptions['onFailed'],
  ) {
    this.#clients = clients;
    let isThere = false;
    this.#timer = setInterval(() => {
      isThere = !isThere;
      for (const client of clients) client.send({ kind: 'greed', isThere });
    }, phaseMs);
    for (const client of clients)
      client.onMessage((message) => {
        if (message.kind === 'finished') this.report = message.report ?? this.report;
        else onFailed(`${client.name}: ${message.line}`);
      });
  }

  static async begin({
    folder,
    program,
    processes,
    prefix,
    configOf,
    onFailed,
  }: GreedOptions): Promise<Greed> {
    const start = async (habit: SqlClientHabit): Promise<Child<ToSqlClient, FromSqlClient>> => {
      const file = join(folder, `${habit}.json`);
      await writeFile(file, JSON.stringify(await configOf(habit)), { mode: 0o600 });
      return processes.startNode(`the ${habit} client`, [program, file], { onFailure: onFailed, prefix });
    };
    return new Greed([await start('ordinary'), await start('greedy')], onFailed);
  }

  /** The report is there when the ordinary client has ended. */
  finish(): void {
    clearInterval(this.#timer);
    for (const client of this.#clients) {
      client.expectExit();
      client.send({ kind: 'finish' });
    }
  }
}

/** The violation; null if there is none. */
export function objectionTo({ usualMs, besideMs }: GreedReport): string | null {
  if (besideMs <= timesMax * Math.max(usualMs, noticedMs)) return null;
  const [usual, beside] = [usualMs, besideMs].map((ms) => `${Math.round(ms)} ms`);
  return `beside a greedy client, 99 of 100 queries of another one took up to ${beside}, and ${usual} without it`;
}
