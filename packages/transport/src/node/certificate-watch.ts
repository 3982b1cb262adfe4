/** Warns in the log and in metrics before a certificate expires: this node's, an intermediate one, or a root CA's. */
import type { KeyObject, X509Certificate } from 'node:crypto';
import {
  type Clock,
  type Logger,
  type Metrics,
  silentLogger,
  type TimerHandle,
  type WallClock,
} from '@cluster/core';
import type { ReadTls } from './credentials.ts';

export interface CertificateWatchOptions {
  readonly warnMs: number;
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly logger?: Logger | undefined;
  readonly metrics?: Metrics | undefined;
}

/** Often enough for a certificate that is valid for one day. */
const checkEveryMs = 3_600_000;

export class CertificateWatch {
  readonly #options: CertificateWatchOptions;
  expiresAtMs = 0;
  /** Issuer certificates, without which the node's own certificate is invalid. */
  #issuers: readonly { readonly what: string; readonly subject: string; readonly expiresAtMs: number }[] = [];
  #timer: TimerHandle | null = null;
  #isStopped = false;

  constructor(options: CertificateWatchOptions) {
    this.#options = options;
  }

  /** Watches these certificates from now on, in place of earlier ones. */
  watch({ chain: [own, ...intermediates], authorities }: ReadTls): void {
    for (const subject of sharedNames(authorities)) {
      this.#options.logger?.log('warn', 'two CAs have the same subject', {
        subject,
        why: 'a certificate without an authority key identifier is verified against only one of them, and may be rejected',
        advice: 'issue certificates with authorityKeyIdentifier=keyid, or give the new CA another subject',
      });
    }
    const issuer = (what: string) => (certificate: X509Certificate) => ({
      what,
      subject: certificate.subject,
      expiresAtMs: expiryOf(certificate),
    });
    this.expiresAtMs = own === undefined ? 0 : expiryOf(own);
    this.#issuers = [
      ...intermediates.map(issuer('intermediate certificate')),
      ...authorities.map(issuer('CA certificate')),
    ];
    this.#check();
  }

  /** Stops permanently: certificates that are replaced while the node closes no longer set a timer. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  readonly #check = (): void => {
    const { clock, metrics } = this.#options;
    const leftMs = this.#warnIfExpiring('node certificate', this.expiresAtMs, { advice: 'rotate it' });
    const issuersLeftMs = this.#issuers.map(({ what, subject, expiresAtMs }) =>
      this.#warnIfExpiring(what, expiresAtMs, { subject, advice: 'rotate to a new CA' }),
    );
    metrics
      ?.gauge('certificate_expires_seconds', { help: "Seconds until this node's certificate expires." })
      .set(Math.floor(leftMs / 1000));
    metrics
      ?.gauge('authority_expires_seconds', {
        help: 'Seconds until the first CA or intermediate certificate expires.',
      })
      .set(Math.floor(Math.min(...issuersLeftMs) / 1000));
    this.#timer?.cancel();
    // The expiry itself is reported immediately.
    const delayMs = leftMs < 0 ? checkEveryMs : Math.min(checkEveryMs, leftMs + 1000);
    if (!this.#isStopped) this.#timer = clock.setTimer(delayMs, this.#check);
  };

  /** Warns of a certificate that expires soon. @returns the time that is left. */
  #warnIfExpiring(what: string, expiresAtMs: number, about: Readonly<Record<string, string>>): number {
    const { wallClock, logger = silentLogger, warnMs } = this.#options;
    const leftMs = expiresAtMs - wallClock.nowMs();
    const message = `${what} ${leftMs > 0 ? 'expires soon' : 'has expired'}`;
    if (leftMs <= warnMs)
      logger.log('warn', message, { expires: new Date(expiresAtMs).toISOString(), ...about });
    return leftMs;
  }
}

/** Names shared by several CAs. A renewed CA with its old key counts as the same one. */
function sharedNames(authorities: readonly X509Certificate[]): ReadonlySet<string> {
  const keys = new Map<string, KeyObject>();
  const shared = new Set<string>();
  for (const { subject, publicKey } of authorities) {
    const known = keys.get(subject);
    if (known === undefined) keys.set(subject, publicKey);
    else if (!known.equals(publicKey)) shared.add(subject);
  }
  return shared;
}

const expiryOf = ({ validTo }: X509Certificate): number => Date.parse(validTo);
