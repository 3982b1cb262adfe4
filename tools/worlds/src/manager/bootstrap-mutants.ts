/** Planted bugs in bootstrap: at least one for each invariant of `bootstrap-checker.ts`. */
import { bootstrapMachine } from '@cluster/manager/machines';
import type { BootstrapMutant } from './bootstrap-node.ts';

export const rivalsIgnored: BootstrapMutant = {
  name: 'the first write into a provisional log does not wait for the other logs',
  acceptsIn: 'provisional.contested',
};

export const writtenLogsGivenUp: BootstrapMutant = {
  name: 'the loser of a split brain discards its data instead of fencing itself',
  machine: bootstrapMachine.provide({
    guards: { isOutrankedAndEmpty: bootstrapMachine.implementations.guards['isOutranked'] as never },
  }),
};

export const neverFenced: BootstrapMutant = {
  name: 'the loser of a split brain continues',
  machine: bootstrapMachine.provide({ guards: { isOutranked: () => false } }),
};

export const deadHolderIgnored: BootstrapMutant = {
  name: 'a voter that gossip declares dead is taken to have lost its log',
  peer: (peer) => (peer.state === 'dead' ? { ...peer, state: 'left', claim: { type: 'none' } } : peer),
};

export const promisesSkipped: BootstrapMutant = {
  name: 'the proposer trusts gossip, and asks for no promises',
  skipsPromises: true,
};

export const termRepeated: BootstrapMutant = {
  name: 'a new log starts at the last known term instead of the next one',
  term: (term) => Math.max(0, term - 1),
};

export const termReset: BootstrapMutant = { name: 'a new log starts at term 1', term: () => 0 };
