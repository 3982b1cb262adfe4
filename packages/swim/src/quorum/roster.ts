/** The roster: the members whose grants count. It comes from configuration or from consensus, never from gossip. */
import { ClusterError, type Done } from '@cluster/core';

/** Immutable; a later epoch replaces it. Oldest member first: a newcomer goes to the end. */
export interface Roster {
  readonly epoch: number;
  readonly members: readonly string[];
}

/** One member at a time: the majorities of a roster and of the next one then have a member in common. */
export type RosterChange =
  | { readonly type: 'add'; readonly name: string }
  | { readonly type: 'remove'; readonly name: string };

/**
 * The source of the roster.
 *
 * An implementation must guarantee three things, on which the safety of quorums depends: at one node, epochs never decrease, not
 * even across a restart; consecutive epochs differ by one member; and a change is accepted only if it was proposed for the current
 * epoch, by a node that holds quorum in it. `QuorumEngine` calls `propose` only when it holds quorum.
 */
export interface RosterPort {
  current(): Roster;
  /** @returns a function that unsubscribes. */
  onChange(listener: (roster: Roster) => void): () => void;
  /** Absent when the roster is fixed. `done` gets the resulting roster. */
  propose?(change: RosterChange, epoch: number, done: Done<Roster>): void;
}

/** A roster that never changes, by configuration. */
export function fixedRoster(members: readonly string[]): RosterPort {
  const roster = { epoch: 1, members: [...members] };
  return { current: () => roster, onChange: () => () => undefined };
}

/** The roster after a change. @throws ClusterError `SWIM_ROSTER_CHANGE_INVALID`. */
export function changeRoster(roster: Roster, change: RosterChange): Roster {
  const { epoch, members } = roster;
  const isMember = members.includes(change.name);
  if (change.type === 'add' ? isMember : !isMember || members.length === 1)
    throw changeInvalid(
      change,
      isMember
        ? change.type === 'add'
          ? 'it is already a member'
          : 'it is the last member'
        : 'it is not a member',
    );
  const next =
    change.type === 'add' ? [...members, change.name] : members.filter((name) => name !== change.name);
  return { epoch: epoch + 1, members: next };
}

/** @param why the reason for rejecting the change. */
export const changeInvalid = ({ type, name }: RosterChange, why: string): ClusterError =>
  new ClusterError({
    code: 'SWIM_ROSTER_CHANGE_INVALID',
    fault: 'caller',
    message: `Cannot ${type} roster member ${name}: ${why}.`,
    advice: 'Read the current roster before you propose another change.',
  });
