/** Money moves between three databases while nodes are killed, one after another; in the end it is counted. */
import { DemoCluster, type StoryOptions } from '../demo-cluster.ts';
import type { ClusterState } from '../cluster-state.ts';
import { totalCents } from './accounts.ts';
import type { BankReport } from './bank-node.ts';
import { type BankSummary, judgeBank } from './bank-summary.ts';
import type { TellerReport } from './tellers.ts';

const kills = 3;
const bounds = { found: 30_000, close: 40_000, count: 30_000, transfer: 30_000 };
const lookMs = 20;

export class BankStory {
  readonly #options: StoryOptions;
  readonly #cluster: DemoCluster;
  readonly #reports = new Map<string, BankReport>();
  /** Of processes that have been killed. */
  readonly #ended: TellerReport[] = [];

  constructor(options: StoryOptions) {
    this.#options = options;
    this.#cluster = new DemoCluster(options, { bank: true });
    this.#cluster.onMessage((nodeId, message) => {
      if (message.kind === 'bank') this.#reports.set(nodeId, message.report);
    });
  }

  get state(): ClusterState {
    return this.#cluster.state;
  }

  async assemble(): Promise<void> {
    const cluster = this.#cluster;
    await cluster.assemble();
    this.#options.view.act('opening three branches with money in them');
    const [founder = ''] = cluster.nodeIds;
    cluster.send({ kind: 'bank', act: 'found' }, founder);
    await cluster.until(
      'the accounts exist',
      () => this.#reports.get(founder)?.isFounded === true,
      bounds.found,
    );
  }

  /** Never throws for a failed check: the summary reports it. */
  async play(): Promise<BankSummary> {
    const { view, seconds } = this.#options;
    const cluster = this.#cluster;
    let killed = 0;
    const watch = new InterruptionWatch(() => this.#total('transfers'));
    await cluster.attempt(async () => {
      cluster.send({ kind: 'bank', act: 'open' });
      await cluster.until('the first transfer', () => this.#total('transfers') > 0, bounds.transfer);
      view.act('money moves between the branches');
      watch.start();
      for (; killed < kills; killed++) {
        await cluster.sleep((seconds * 1000) / (kills * 2));
        const victim = this.#next(killed);
        this.#lose(victim);
        cluster.kill(victim, victim === this.state.leader ? 'the leader' : 'the node');
        await cluster.sleep((seconds * 1000) / (kills * 4));
        await cluster.restart(victim);
        cluster.send({ kind: 'bank', act: 'open' }, victim);
      }
    });
    const tookMs = watch.stop();
    await cluster.attempt(async () => {
      view.act('closing the counters, and counting the money at every node');
      cluster.send({ kind: 'bank', act: 'close' });
      const reports = (): readonly (BankReport | undefined)[] =>
        cluster.nodeIds.map((id) => this.#reports.get(id));
      await cluster.until(
        'all tellers have finished',
        () => reports().every((one) => one?.isOpen === false),
        bounds.close,
      );
      // The last decisions may not have reached every replica yet.
      cluster.send({ kind: 'bank', act: 'count' });
      await cluster.until(
        'every node has counted',
        () => reports().every((one) => one?.count != null),
        bounds.count,
      );
    });
    const counts = cluster.nodeIds.flatMap((id) => this.#reports.get(id)?.count ?? []);
    return judgeBank({
      nodes: cluster.nodeIds.length,
      kills: killed,
      transfers: this.#total('transfers'),
      transfersPerSecond: (this.#total('transfers') * 1000) / tookMs,
      transfersUnknown: this.#total('unknown'),
      givenUp: this.#total('givenUp'),
      transfersFailed: this.#total('failed'),
      audits: this.#total('audits'),
      auditsWrong: this.#total('wrongSums'),
      centsBefore: totalCents,
      centsAfter: counts.map(({ sums }) => Object.values(sums).reduce((a, b) => a + b, 0)),
      inDoubt: new Set(counts.flatMap(({ inDoubt }) => inDoubt)).size,
      longestInterruptionMs: watch.longestMs,
      peakMemoryMb: this.state.peakMemoryMb,
      failures: cluster.failures,
      lastError:
        [...this.#reports.values()].findLast(({ tellers }) => tellers.lastError !== null)?.tellers
          .lastError ?? null,
    });
  }

  /** The leader of the node's own log first, then others in turn. */
  #next(round: number): string {
    const { leader } = this.state;
    const { nodeIds } = this.#cluster;
    return round === 0 && leader !== null ? leader : (nodeIds[(round * 2) % nodeIds.length] ?? '');
  }

  /** A killed process's work counts, as far as it was reported. */
  #lose(nodeId: string): void {
    const report = this.#reports.get(nodeId);
    if (report !== undefined) this.#ended.push(report.tellers);
    this.#reports.delete(nodeId);
  }

  #total(what: Exclude<keyof TellerReport, 'lastError'>): number {
    const all = [...this.#ended, ...Array.from(this.#reports.values(), ({ tellers }) => tellers)];
    return all.reduce((sum, report) => sum + report[what], 0);
  }
}

/** Measures the longest time during which a counter did not increase. */
class InterruptionWatch {
  readonly #count: () => number;
  #timer: NodeJS.Timeout | null = null;
  #startedMs = 0;
  longestMs = 0;

  constructor(count: () => number) {
    this.#count = count;
  }

  start(): void {
    let last = this.#count();
    let sinceMs = (this.#startedMs = performance.now());
    this.#timer = setInterval(() => {
      const nowMs = performance.now();
      this.longestMs = Math.max(this.longestMs, Math.round(nowMs - sinceMs));
      if (this.#count() === last) return;
      last = this.#count();
      sinceMs = nowMs;
    }, lookMs);
  }

  /** @returns for how long it has watched. */
  stop(): number {
    if (this.#timer !== null) clearInterval(this.#timer);
    return Math.max(1, performance.now() - this.#startedMs);
  }
}
