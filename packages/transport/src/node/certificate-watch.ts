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
import { defaultCertificateWarnMs } from '../config.ts';
import type { ReadTls } from './credentials.ts';

export interface CertificateWatchOptions {
  /** The default is capped at a share of each certificate's lifetime. */
  readonly warnMs: number;
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly logger?: Logger | undefined;
  readonly metrics?: Metrics | undefined;
}

/** Often enough for a certificate that is valid for one day. */
const checkEveryMs = 3_600_000;
/** step-ca and cert-manager renew a certificate when a third of its lifetime is left. */
const warnShareMax = 1 / 4;

interface Validity {
  readonly expiresAtMs: number;
  readonly lifetimeMs: number;
}

export class CertificateWatch {
  readonly #options: CertificateWatchOptions;
  #own: Validity = { expiresAtMs: 0, lifetimeMs: 0 };
  /** Issuer certificates, without which the node's own certificate is invalid. */
  #issuers: readonly (Validity & { readonly what: string; readonly subject: string })[] = [];
  #timer: TimerHandle | null = null;
  #isStopped = false;

  constructor(options: CertificateWatchOptions) {
    this.#options = options;
  }

  get expiresAtMs(): number {
    return this.#own.expiresAtMs;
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
      ...validityOf(certificate),
    });
    if (own !== undefined) this.#own = validityOf(own);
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
    const leftMs = this.#warnIfExpiring('node certificate', this.#own, { advice: 'rotate it' });
    const issuersLeftMs = this.#issuers.map((issuer) =>
      this.#warnIfExpiring(issuer.what, issuer, { subject: issuer.subject, advice: 'rotate to a new CA' }),
    );
    const firstLeftMs = Math.min(...issuersLeftMs);
    metrics
      ?.gauge('certificate_expires_seconds', { help: "Seconds until this node's certificate expires." })
      .set(Math.floor(leftMs / 1000));
    metrics
      ?.gauge('authority_expires_seconds', {
        help: 'Seconds until the first CA or intermediate certificate expires.',
      })
      .set(Math.floor(firstLeftMs / 1000));
    metrics
      ?.gauge('certificate_lifetime_seconds', { help: "The validity period of this node's certificate." })
      .set(this.#own.lifetimeMs / 1000);
    metrics
      ?.gauge('authority_lifetime_seconds', {
        help: 'The validity period of the CA or intermediate certificate that expires first.',
      })
      .set((this.#issuers[issuersLeftMs.indexOf(firstLeftMs)]?.lifetimeMs ?? 0) / 1000);
    this.#timer?.cancel();
    // The start of the warning period and the expiry itself are reported immediately.
    const nextMs = [leftMs - this.#warnMs(this.#own), leftMs].find((ms) => ms >= 0) ?? Infinity;
    const delayMs = Math.min(checkEveryMs, nextMs + 1000);
    if (!this.#isStopped) this.#timer = clock.setTimer(delayMs, this.#check);
  };

  #warnMs({ lifetimeMs }: Validity): number {
    const { warnMs } = this.#options;
    return warnMs === defaultCertificateWarnMs ? Math.min(warnMs, warnShareMax * lifetimeMs) : warnMs;
  }

  /** Warns of a certificate that expires soon. @returns the time that is left. */
  #warnIfExpiring(what: string, validity: Validity, about: Readonly<Record<string, string>>): number {
    const { wallClock, logger = silentLogger } = this.#options;
    const { expiresAtMs } = validity;
    const leftMs = expiresAtMs - wallClock.nowMs();
    const message = `${what} ${leftMs > 0 ? 'expires soon' : 'has expired'}`;
    if (leftMs <= this.#warnMs(validity))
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

const validityOf = ({ validFrom, validTo }: X509Certificate): Validity => ({
  expiresAtMs: Date.parse(validTo),
  lifetimeMs: Date.parse(validTo) - Date.parse(validFrom),
});
