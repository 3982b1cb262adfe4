/** What the archive simulation checks, besides the invariants of placement. */
export const invariants = {
  restores: 'every listed point restores',
  realState: 'a point gives each shard the state that it had at its index',
  acknowledgedKept: 'a point has every write and once() key that was acknowledged before its time',
  nothingLater: 'a restore to a time has no write or once() key that began after it',
  atomic: 'a point that is one cut has only whole transactions',
  retained: 'a time within keepMs stays restorable',
  immutable: 'no object is overwritten',
  otherTimelinesKept: 'a cluster changes no object outside its timeline',
  noGap: 'with a healthy store, failovers, restarts and moves leave no gap',
  resumes: 'after the faults, every acknowledged write becomes restorable',
  logBounded: 'without a store, the Raft logs stay bounded',
} as const;
