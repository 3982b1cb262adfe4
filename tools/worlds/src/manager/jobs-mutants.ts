/** Planted bugs in `singleton()` and `once()`. The checker has to find each of them. */
import type { OnceKeysOptions } from '@cluster/leases/internal';
import { type JobsMutant, jobsWith } from './jobs-part.ts';
import { leases } from './leases-part.ts';
import type { ManagerMutant } from './manager-world.ts';

const mutant = (name: string, bug: JobsMutant): ManagerMutant => ({ name, parts: [leases, jobsWith(bug)] });

type Store = OnceKeysOptions['controlStore'];

const withStore = (change: (store: Store) => Partial<Store>): JobsMutant => ({
  once: ({ controlStore: store }) => ({
    controlStore: {
      read: (spans, done) => store.read(spans, done),
      commit: (commit, done) => store.commit(commit, done),
      ...change(store),
    },
  }),
});

export const keyCheckedThenWritten = mutant(
  'once() reads a key and then writes it, without a compare-and-swap',
  withStore((store) => ({
    commit(commit, done) {
      const [put] = commit.put;
      if (put === undefined) return store.commit(commit, done);
      store.read([put.key], (read) =>
        store.commit(read.ok && read.value.entries.length === 0 ? { ...commit, if: [] } : commit, done),
      );
    },
  })),
);

export const refusalTakenForLoss = mutant(
  'once() takes a refused retry for the win of another caller',
  withStore((store) => ({
    read: ([key = ''], done) =>
      key.endsWith('/')
        ? store.read([key], done)
        : done({ ok: true, value: { revision: 1, entries: [{ key, value: '{}', revision: 1 }] } }),
  })),
);

export const keysExpireEarly = mutant('once() forgets a key at the second sweep', {
  once: ({ wallClock }) => {
    let aheadMs = 0;
    // The clock of the sweep is ahead of the one that set the expiry.
    return { sweepMs: 20, wallClock: { nowMs: () => wallClock.nowMs() + (aheadMs += 250) } };
  },
});

export const lossNotReported = mutant('a singleton job is not told that its lock is lost', {
  singleton: ({ claims }) => ({
    claims: { claim: (name, listener) => claims.claim(name, { ...listener, lost: () => undefined }) },
  }),
});

export const lockPerNode = mutant('each node campaigns for a lock of its own', {
  singleton: ({ claims, nodeId }) => ({
    claims: { claim: (name, listener) => claims.claim(`${name} ${nodeId}`, listener) },
  }),
});
