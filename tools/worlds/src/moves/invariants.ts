/** What the world `raft-moves` checks. */
export const moveInvariants = {
  newIdentity: 'a replica that returns votes only after a leader has recorded its new start ID',
  atomicDeletion: 'a group is either intact or deleted, and stays deleted until it is started',
  oneLeader: 'a term has at most one leader',
  agreement: 'all replicas apply the same commands in the same order',
  runs: 'a replica starts, and does not fail',
  converges: 'after the faults, every member applies all commands',
} as const;
