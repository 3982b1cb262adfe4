/** Runs the demo's client against nodes of the `cluster` command, and compares its acknowledged writes with what the nodes hold. */
import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { Fleet, type FleetProcess, until } from '../fleet.ts';
import type { ClientConfig, FromClient, ToClient } from '../protocol.ts';
import { findLostWrites } from '../verify.ts';

const rates = { writesPerSecond: 10, readsPerSecond: 20, sessions: null };
const patienceMs = 120_000;

export class Load {
  readonly #config: ClientConfig;
  readonly #file: string;
  readonly #fleet = new Fleet();
  readonly #writes: number[] = [];
  #client: FleetProcess<ToClient, FromClient> | null = null;
  #failure: string | null = null;
  #last: Extract<FromClient, { kind: 'progress' }> | null = null;
  #isReady = false;

  /** @param folder with the certificate of the client `load` in `certs`. */
  constructor(folder: string, nodes: ClientConfig['nodes']) {
    const file = (name: string): string => join(folder, 'certs', name);
    const tls = { ca: file('authority.crt'), cert: file('load.crt'), key: file('load.key') };
    this.#config = { clusterName: 'shop', tls, nodes, ...rates };
    this.#file = join(folder, 'client.json');
  }

  async start(): Promise<void> {
    const program = join(dirname(this.#file), 'programs/client.mjs');
    await writeFile(this.#file, JSON.stringify(this.#config), { mode: 0o600 });
    const client = this.#fleet.start<ToClient, FromClient>('client', program, [this.#file], (line) => {
      this.#failure = line;
    });
    this.#client = client;
    client.onMessage((message) => {
      if (message.kind === 'ready') this.#isReady = true;
      if (message.kind === 'failed') this.#failure = message.line;
      if (message.kind !== 'progress') return;
      for (const { id } of message.writes) this.#writes.push(id);
      this.#last = message;
    });
    await this.#until('the client connects', () => this.#isReady);
    client.send({ kind: 'start' });
    await this.#until('the first write is acknowledged', () => this.#writes.length > 0);
  }

  /** Stops the load. @returns the failed checks. */
  async stop(nodes: ClientConfig['nodes'], say: (line: string) => void): Promise<readonly string[]> {
    const client = this.#client as FleetProcess<ToClient, FromClient>;
    client.expectExit();
    client.send({ kind: 'stop' });
    await this.#until('the client ends', () => !client.running);
    const { failed = 0, lastError = null, reads = 0, longestMs = 0 } = this.#last ?? {};
    say(
      `${this.#writes.length} writes were acknowledged and ${reads} reads answered; the longest took ${longestMs} ms`,
    );
    const failures = failed > 0 ? [`${failed} queries failed, the last with: ${lastError}`] : [];
    return [...failures, ...(await this.lost(nodes))];
  }

  /** Acknowledged writes that a node lacks, in words. */
  async lost(nodes: ClientConfig['nodes']): Promise<readonly string[]> {
    const count = await findLostWrites({ ...this.#config, nodes }, this.#writes);
    return count > 0 ? [`${count} acknowledged writes are missing on at least one node`] : [];
  }

  /** Safe in an exit handler. */
  kill(): void {
    this.#fleet.killAll();
  }

  async #until(what: string, ready: () => boolean): Promise<void> {
    await until(what, () => this.#failure !== null || ready(), patienceMs, new AbortController().signal);
    if (this.#failure !== null) throw new Error(this.#failure);
  }
}
