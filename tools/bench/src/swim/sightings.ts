/** Records which member observed which status of another, and when, in the same form for our pool and for Serf's. */
export type SightingKind = 'alive' | 'suspect' | 'dead' | 'left';

export interface Sighting {
  readonly observer: string;
  readonly member: string;
  readonly kind: SightingKind;
  /** Wall clock, for it is compared between processes. */
  readonly atMs: number;
}

export const wallMs = (): number => performance.timeOrigin + performance.now();

/** Times of a member's death as its survivors saw it; null: not seen (yet). */
export interface Detection {
  readonly firstSuspectMs: number | null;
  readonly firstDeadMs: number | null;
  readonly allDeadMs: number | null;
}

export class Sightings {
  readonly #all: Sighting[] = [];
  /** Each observer's view of each member; members that it never heard of are absent. */
  readonly #views = new Map<string, Map<string, SightingKind>>();

  add(sighting: Sighting): void {
    this.#all.push(sighting);
    const { observer, member, kind } = sighting;
    // A Serf agent does not log a refuted suspicion, so suspects keep their previous status.
    if (kind === 'suspect') return;
    const view = this.#views.get(observer) ?? new Map<string, SightingKind>();
    this.#views.set(observer, view.set(member, kind));
  }

  /** A restarted observer knows no members. */
  forget(observer: string): void {
    this.#views.delete(observer);
  }

  since(atMs: number): readonly Sighting[] {
    return this.#all.filter((sighting) => sighting.atMs >= atMs);
  }

  /** Whether all these observers see all these members as alive. */
  agreeAlive(observers: readonly string[], members: readonly string[]): boolean {
    return this.missing(observers, members) === 0;
  }

  /** How many pairs are not seen as alive, for diagnostics. */
  missing(observers: readonly string[], members: readonly string[]): number {
    const isMissing = (observer: string, member: string): boolean =>
      member !== observer && this.#views.get(observer)?.get(member) !== 'alive';
    return observers.reduce(
      (sum, observer) => sum + members.filter((member) => isMissing(observer, member)).length,
      0,
    );
  }

  /** When the last observer came to see each member as alive, counting changes after `fromMs`. */
  lastAliveMs(observers: readonly string[], fromMs: number): number {
    const known = new Set(observers);
    const times = this.since(fromMs)
      .filter(({ observer, kind }) => kind === 'alive' && known.has(observer))
      .map(({ atMs }) => atMs);
    return times.length === 0 ? fromMs : Math.max(...times);
  }

  detection(member: string, observers: readonly string[], killedMs: number): Detection {
    const after = this.since(killedMs).filter((sighting) => sighting.member === member);
    const first = (kind: SightingKind): number | null => {
      const found = after.filter((sighting) => sighting.kind === kind);
      return found.length === 0 ? null : Math.min(...found.map(({ atMs }) => atMs)) - killedMs;
    };
    const deaths = observers.map((observer) =>
      after.find((sighting) => sighting.observer === observer && sighting.kind === 'dead'),
    );
    const isAgreed = deaths.every((death) => death !== undefined);
    const allDeadMs = isAgreed ? Math.max(...deaths.map((death) => death?.atMs ?? 0)) - killedMs : null;
    return { firstSuspectMs: first('suspect'), firstDeadMs: first('dead'), allDeadMs };
  }
}
