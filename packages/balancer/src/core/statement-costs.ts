/**
 * What statements cost, learned from the answers that this router gets: each by its text, at all nodes and at each of them.
 *
 * `adaptive` treats all queries alike. So it sends a heavy one to a node that lacks the index for it, and light ones behind heavy ones. With the
 * text of a statement, the cost of a node is a time:
 *
 *     cost = spreading + run + wait
 *
 * - `spreading` is adaptive's own cost, as a multiple of the mean time of all statements.
 * - `run` is the mean time of the text, times how much longer this node takes for it than others. Single runs differ a lot, so few answers
 *   count little. With a test of significance instead, the gain from indexes was half as large.
 * - `wait`: how many requests waited at the node, and how much busier than usual it was at its last answer. The heavier the statements, the longer
 *   that stays true.
 *
 * Rejected: the work that this router itself has sent to a node. It is a tenth of what ten routers send, and made no difference. `bench balancer`
 * has the scenarios.
 */
import type { CheckpointOf } from '@cluster/core';
import type { EndpointTable } from './endpoint-table.ts';
import type { CostTerms } from './explanation.ts';
import { faded } from './observations.ts';
import type { PickView, PlaceList } from './strategy.ts';

/** Statements that are remembered, and the longest text of one. Others cost what the average one costs. */
const statementsMax = 1000;
const textLengthMax = 4000;

/** Share of the newest answer in the mean of its text, and in that of all. The first answers count evenly. */
const textAlpha = 0.05;
const allAlpha = 0.005;
/** Answers of a text at a node that count; the others are forgotten. */
const answersMax = 20;
/** With so many answers, a difference between nodes counts half. */
const answersHalf = 8;
/** After so long without an answer, twice as many are needed: a node that lacked an index may have one now. */
const memoryMs = 60_000;
const heavyTimes = 4;
/** Answers before a text is judged, and before any is. */
const answersMin = 3;
const allAnswersMin = 100;
/**
 * What each request costs that waits at a node, or is under way there beyond the usual number: a multiple of the mean time, and of that of the
 * statement, since heavy ones also delay those that come after them.
 */
const waitShare = { mean: 2, own: 0.1 };
/** How long a report stays news, as a multiple of the time for which a statement found at a node still runs. */
const newsShare = 0.5;

interface Statement {
  readonly text: string;
  /** Since others were last forgotten. */
  isUsed: boolean;
  answers: number;
  meanMs: number;
  /** Mean of the logarithm. */
  logMs: number;
  /** The same by the place of the node. */
  readonly nodeAnswers: number[];
  readonly nodeLogMs: number[];
  readonly nodeAtMs: number[];
}

const makeTerms = (size: number) => ({
  spreadingMs: new Float64Array(size),
  runMs: new Float64Array(size),
  waitMs: new Float64Array(size),
});

export class StatementCosts {
  /** Costs of the candidates of the last pick, by their order. */
  #terms = makeTerms(16);
  #statements: Statement[] = [];
  readonly #numbers = new Map<string, number>();
  /** The next one to be forgotten, unless it was used. */
  #hand = 0;
  #all = { answers: 0, meanMs: 0, squareMs: 0 };

  /** @returns the number of the statement, from 1; 0: it is too long to be remembered. */
  numberOf(text: string): number {
    const known = this.#numbers.get(text);
    if (known !== undefined) {
      (this.#statements[known - 1] as Statement).isUsed = true;
      return known;
    }
    if (text.length > textLengthMax) return 0;
    const at = this.#statements.length < statementsMax ? this.#statements.length : this.#forgetOne();
    this.#statements[at] = {
      text,
      isUsed: false,
      answers: 0,
      meanMs: 0,
      logMs: 0,
      nodeAnswers: [],
      nodeLogMs: [],
      nodeAtMs: [],
    };
    this.#numbers.set(text, at + 1);
    return at + 1;
  }

  /** Whether enough is known to weigh a statement. */
  knows(number: number): boolean {
    if (number === 0 || this.#all.answers < allAnswersMin) return false;
    return (this.#statements[number - 1] as Statement).answers >= answersMin;
  }

  /** Whether the statement takes so much longer than the average one that its answers say little of their node. */
  isHeavy(text: string): boolean {
    const number = this.#numbers.get(text) ?? 0;
    return this.knows(number) && this.weightOf(number) > heavyTimes;
  }

  /** How many times as long as the average statement it takes. */
  weightOf(number: number): number {
    return this.meanMsOf(number) / this.#all.meanMs;
  }

  meanMsOf(number: number): number {
    return (this.#statements[number - 1] as Statement).meanMs;
  }

  /** How long the answer of a candidate should take, by the costs of the last pick. Far too much where reports make no sense. */
  expectedMs(candidate: number): number {
    return (this.#terms.runMs[candidate] as number) + Math.abs(this.#terms.waitMs[candidate] as number);
  }

  answered(
    number: number,
    place: number,
    tookMs: number,
    nowMs: number,
    queueDepth: number | undefined,
  ): void {
    const all = this.#all;
    const allShare = Math.max(allAlpha, 1 / ++all.answers);
    all.meanMs += allShare * (tookMs - all.meanMs);
    all.squareMs += allShare * (tookMs * tookMs - all.squareMs);
    const statement = this.#statements[number - 1] as Statement;
    const { nodeAnswers, nodeLogMs, nodeAtMs } = statement;
    const share = Math.max(textAlpha, 1 / ++statement.answers);
    const log = Math.log(Math.max(0.01, tookMs));
    statement.meanMs += share * (tookMs - statement.meanMs);
    statement.logMs += share * (log - statement.logMs);
    // Time spent in a queue says nothing of the node. Counted as its own, it would keep queries away long after the queue has gone, and drive them all
    // from one node to the next.
    if (queueDepth !== 0) return;
    while (nodeAnswers.length <= place)
      for (const column of [nodeAnswers, nodeLogMs, nodeAtMs]) column.push(0);
    const answers = Math.min(answersMax, (nodeAnswers[place] as number) + 1);
    nodeAnswers[place] = answers;
    nodeLogMs[place] = (nodeLogMs[place] as number) + (log - (nodeLogMs[place] as number)) / answers;
    nodeAtMs[place] = nowMs;
  }

  /** Adds what is known of the statement to the costs of adaptive. */
  weigh(
    number: number,
    { columns }: EndpointTable,
    { list, count }: PlaceList,
    { config, nowMs }: PickView,
    costs: Float64Array,
  ): void {
    const { loadMemoryMs } = config;
    const { factor, underWayNews, queueAtMs, queue } = columns;
    const { meanMs, squareMs } = this.#all;
    const statement = this.#statements[number - 1] as Statement;
    const { nodeAnswers, nodeLogMs, nodeAtMs } = statement;
    if (this.#terms.runMs.length < count) this.#terms = makeTerms(list.length);
    const { spreadingMs, runMs, waitMs } = this.#terms;
    let leastFactor = Infinity;
    for (let i = 0; i < count; i++) leastFactor = Math.min(leastFactor, factor[list[i] as number] as number);
    const newsMs = (newsShare * squareMs) / meanMs;
    const requestMs = waitShare.mean * meanMs + waitShare.own * statement.meanMs;
    for (let i = 0; i < count; i++) {
      const place = list[i] as number;
      const answers = nodeAnswers[place] ?? 0;
      let times = 1;
      if (answers > 0) {
        const half = answersHalf * (1 + (nowMs - (nodeAtMs[place] as number)) / memoryMs);
        times = Math.exp((((nodeLogMs[place] as number) - statement.logMs) * answers) / (answers + half));
      }
      const reportedMs = queueAtMs[place] as number;
      const freshness = newsMs / (newsMs + nowMs - reportedMs);
      spreadingMs[i] = (meanMs * (costs[i] as number)) / leastFactor;
      runMs[i] = statement.meanMs * times;
      const waiting = faded(queue[place] as number, reportedMs, 0, loadMemoryMs, nowMs);
      waitMs[i] = requestMs * (waiting + (underWayNews[place] as number) * freshness * freshness);
      costs[i] = (spreadingMs[i] as number) + (runMs[i] as number) + (waitMs[i] as number);
    }
  }

  /** The cost of a candidate of the last pick, in parts. */
  termsOf(candidate: number): CostTerms {
    const { waitMs, runMs, spreadingMs } = this.#terms;
    return {
      waitMs: waitMs[candidate] as number,
      runMs: runMs[candidate] as number,
      spreadingMs: spreadingMs[candidate] as number,
    };
  }

  /** Forgets a node, whose place another one may get. */
  forgetNode(place: number): void {
    for (const { nodeAnswers, nodeLogMs } of this.#statements)
      if (place < nodeAnswers.length) nodeAnswers[place] = nodeLogMs[place] = 0;
  }

  /** Forgets a statement that was not used since the last round. @returns its place. */
  #forgetOne(): number {
    for (;;) {
      const at = this.#hand;
      this.#hand = (at + 1) % statementsMax;
      const statement = this.#statements[at] as Statement;
      if (!statement.isUsed) {
        this.#numbers.delete(statement.text);
        return at;
      }
      statement.isUsed = false;
    }
  }

  checkpoint() {
    return { statements: this.#statements, hand: this.#hand, all: this.#all };
  }

  restore({ statements, hand, all }: CheckpointOf<StatementCosts>): void {
    this.#statements = statements;
    this.#hand = hand;
    this.#all = all;
    this.#numbers.clear();
    this.#statements.forEach(({ text }, at) => this.#numbers.set(text, at + 1));
  }
}
