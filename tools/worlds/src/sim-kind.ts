/** The worlds that the `sim` command can run. */
import type { RunSeedsOptions, SeedRange, SeedsReport } from './run-seeds.ts';
import type { WorldKind } from './world-kind.ts';

export interface BundledOptions extends Pick<RunSeedsOptions, 'failures' | 'traces' | 'seconds'> {
  readonly bug: string | undefined;
  readonly onFailure: (message: string) => void;
  readonly onSeed: NonNullable<RunSeedsOptions['onSeed']>;
}

/** A world that runs in a bundle of its own, and only in Node. */
export interface BundledKind extends Pick<WorldKind, 'name' | 'bug' | 'mustHappen'> {
  /** The names of its planted bugs. */
  readonly bugs: readonly string[];
  runSeeds(range: SeedRange, options: BundledOptions): Promise<SeedsReport>;
}

export type SimKind = WorldKind | BundledKind;
