/**
 * Certificate rotation in a running process, on request and when the files change.
 *
 * The files are polled instead of watched, because Kubernetes swaps symlinks, other tools write in place, and
 * certificate and key change one after the other. Changed files are read twice before use, to skip partial writes. While
 * certificate and key do not match, the old pair stays in use and the new one is retried.
 */
import type { Clock, Logger, TimerHandle } from '@cluster/core';
import { formatDuration } from '@cluster/core/support';
import { asClusterError, managerError } from '../base/errors.ts';

const everyMs = 5000;
/** Time between the two reads of changed files. */
const settleMs = 500;

export interface RenewalOptions<Tls> {
  /** What the certificates are for, in log messages. */
  readonly what: string;
  /** Reads the certificates again. */
  readonly load: () => Promise<Tls>;
  /** The certificates in use at the beginning. */
  readonly current: Tls;
  /** Whether the certificates are in files, which may change. */
  readonly areFiles: boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class CertificateRenewal<Tls extends object> {
  readonly #options: RenewalOptions<Tls>;
  /** The certificates in use, and those that were read last, as text. */
  #inUse: string;
  #lastRead: string;
  #use: ((tls: Tls) => Promise<void> | void) | null = null;
  #timer: TimerHandle | null = null;
  /** The last logged reason why new certificates were not used. */
  #lastReason = '';

  constructor(options: RenewalOptions<Tls>) {
    this.#options = options;
    this.#inUse = this.#lastRead = JSON.stringify(options.current);
  }

  /** @param use starts to use new certificates, or throws and changes nothing. */
  start(use: (tls: Tls) => Promise<void> | void): void {
    this.#use = use;
    if (this.#options.areFiles) this.#checkIn(everyMs);
  }

  stop(): void {
    this.#use = null;
    this.#timer?.cancel();
  }

  /** @throws ClusterError if the new certificates are invalid; the old ones then stay in use. */
  async renew(load: () => Promise<Tls> = this.#options.load): Promise<void> {
    const tls = await load();
    if (this.#use === null)
      throw managerError(
        'MANAGER_NOT_RUNNING',
        'Certificates can be reloaded only while the node is running.',
      );
    await this.#use(tls);
    this.#inUse = this.#lastRead = JSON.stringify(tls);
    this.#lastReason = '';
    this.#options.logger.log('info', `reloaded the certificates ${this.#options.what}`);
  }

  #checkIn(delayMs: number): void {
    this.#timer = this.#options.clock.setTimer(delayMs, () => void this.#check());
  }

  async #check(): Promise<void> {
    const hasSettled = await this.#useChanged();
    if (this.#use !== null) this.#checkIn(hasSettled ? everyMs : settleMs);
  }

  /** @returns false when the files have changed since the last read. */
  async #useChanged(): Promise<boolean> {
    try {
      const tls = await this.#options.load();
      const text = JSON.stringify(tls);
      const isSame = text === this.#lastRead;
      this.#lastRead = text;
      if (isSame && text !== this.#inUse && this.#use !== null) await this.renew(async () => tls);
      return isSame;
    } catch (error) {
      const { line } = asClusterError(error);
      if (line !== this.#lastReason) {
        this.#lastReason = line;
        const again = `keeping the old ones, and retrying every ${formatDuration(everyMs, 's')}`;
        const message = `cannot load the changed certificate files ${this.#options.what}: ${again}`;
        this.#options.logger.log('warn', message, { reason: line });
      }
      return true;
    }
  }
}
