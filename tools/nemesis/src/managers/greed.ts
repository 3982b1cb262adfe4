/**
 * An ordinary client beside an intermittent greedy one. The ordinary client's latency shows whether one client can starve the
 * others.
 */
import type { ProcessGroup, Program } from '@cluster/programs';
import type { FromSqlClient, GreedReport, SqlClientConfig, ToSqlClient } from './protocol.ts';

/** The greedy client is active for this long, and then idle for as long. */
const phaseMs = 2000;
const timesMax = 5;
/** Latency below this never counts as a delay, however low the usual latency is. */
const noticedMs = 10;

export class Greed {
  readonly clients: readonly Program<ToSqlClient>[];
  /** It is there when the ordinary client has finished. */
  report: GreedReport | null = null;

  constructor(
    group: ProcessGroup,
    program: string,
    configs: readonly SqlClientConfig[],
    prefix?: readonly string[],
  ) {
    const onMessage = ({ report }: FromSqlClient): void => void (this.report ??= report);
    this.clients = configs.map((config) =>
      group.run<ToSqlClient>(`the ${config.habit} client`, program, config, onMessage, prefix),
    );
    let isThere = false;
    const timer = setInterval(() => {
      isThere = !isThere;
      for (const client of this.clients) client.send({ kind: 'greed', isThere });
    }, phaseMs);
    void Promise.all(this.clients.map(({ exited }) => exited)).then(() => clearInterval(timer));
  }
}

/** The violation; null if there is none. */
export function objectionTo({ usualMs, besideMs }: GreedReport): string | null {
  if (besideMs <= timesMax * Math.max(usualMs, noticedMs)) return null;
  const [usual, beside] = [usualMs, besideMs].map((ms) => `${Math.round(ms)} ms`);
  return `beside a greedy client, 99 of 100 queries of another one took up to ${beside}, and ${usual} without it`;
}
