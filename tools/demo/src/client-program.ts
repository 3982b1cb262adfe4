/**
 * The load generator: a separate process that reaches the cluster only over the network, with a certificate of role `client`.
 *
 * Open loop: writes and reads start at a fixed rate whatever the cluster does, with a limit on requests in flight; a closed-loop
 * client would stop sending during the very interruption it should measure.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { describeError } from '@cluster/core/support';
import { ClusterClient } from '@cluster/manager/node';
import { attachToParent, obeyParent, tellParent } from '@cluster/programs/child';
import { type AcknowledgedWrite, type ClientConfig, type FromClient, wallNowMs } from './protocol.ts';
import { SessionLoad } from './rolling/session-load.ts';

const inFlightMax = 128;
const tickMs = 10;
const reportMs = 200;
/** Generous enough for a busy machine: times are only reported, and never fail the demo. */
const callTimeoutMs = 30_000;

const tell: (message: FromClient) => void = tellParent;

class Load {
  readonly #client: ClusterClient;
  readonly #config: ClientConfig;
  #acknowledged: AcknowledgedWrite[] = [];
  #nextId = 1;
  #newest = 0;
  #reads = 0;
  #failed = 0;
  #inFlight = 0;
  #lastError: string | null = null;
  #longestMs = 0;
  readonly #sessions: SessionLoad | null;
  readonly #timers: NodeJS.Timeout[] = [];
  #isStopping = false;

  constructor(client: ClusterClient, config: ClientConfig) {
    this.#client = client;
    this.#config = config;
    this.#sessions =
      config.sessions === null ? null : new SessionLoad(client.sessions, config.sessions.count);
  }

  async start(): Promise<void> {
    await this.#client.query(
      'CREATE TABLE IF NOT EXISTS ledger (id INTEGER PRIMARY KEY, amount INTEGER NOT NULL)',
      {
        timeoutMs: callTimeoutMs,
      },
    );
    const { writesPerSecond, readsPerSecond, sessions } = this.#config;
    this.#every(writesPerSecond, () => void this.#write());
    this.#every(readsPerSecond, () => void this.#read());
    this.#timers.push(setInterval(() => this.#report(), reportMs));
    if (sessions === null) return;
    await this.#sessions?.open();
    if (this.#isStopping) return;
    this.#every(sessions.callsPerSecond, () => void this.#callSession());
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    for (const timer of this.#timers) clearInterval(timer);
    while (this.#inFlight > 0) {
      await sleep(tickMs);
    }
    await this.#sessions?.check();
    this.#report();
  }

  async #callSession(): Promise<void> {
    this.#inFlight++;
    await this.#sessions?.callOne();
    this.#inFlight--;
  }

  #every(perSecond: number, run: () => void): void {
    const begin = performance.now();
    let started = 0;
    const timer = setInterval(() => {
      const due = Math.floor(((performance.now() - begin) * perSecond) / 1000);
      for (; started < due; started++) if (this.#inFlight < inFlightMax) run();
    }, tickMs);
    this.#timers.push(timer);
  }

  async #write(): Promise<void> {
    const id = this.#nextId++;
    const startedMs = wallNowMs();
    const written = await this.#call('INSERT INTO ledger (id, amount) VALUES (?, ?)', [id, id % 100]);
    if (!written) return;
    this.#newest = Math.max(this.#newest, id);
    this.#acknowledged.push({ id, startedMs, acknowledgedMs: wallNowMs() });
  }

  async #read(): Promise<void> {
    const id = 1 + Math.floor(Math.random() * Math.max(1, this.#newest));
    if (await this.#call('SELECT amount FROM ledger WHERE id = ?', [id])) this.#reads++;
  }

  async #call(sql: string, params: readonly number[]): Promise<boolean> {
    this.#inFlight++;
    const beganMs = performance.now();
    try {
      await this.#client.query(sql, { params, timeoutMs: callTimeoutMs });
      this.#longestMs = Math.max(this.#longestMs, Math.round(performance.now() - beganMs));
      return true;
    } catch (error) {
      this.#failed++;
      this.#lastError = describeError(error);
      return false;
    } finally {
      this.#inFlight--;
    }
  }

  #report(): void {
    const writes = this.#acknowledged;
    this.#acknowledged = [];
    tell({
      kind: 'progress',
      writes,
      reads: this.#reads,
      failed: this.#failed,
      lastError: this.#lastError,
      longestMs: this.#longestMs,
      sessions: this.#sessions?.report ?? null,
    });
  }
}

const given = attachToParent() as ClientConfig;
const connected = await ClusterClient.connect({
  clusterName: given.clusterName,
  tls: given.tls,
  nodes: given.nodes,
});
const load = new Load(connected, given);
obeyParent(() => load.stop().then(() => connected.stop()));
await load.start();
