/**
 * What a node tells the others about the replicated log that it holds: a tag of its gossip. It is only a hint. A node that gives up a log
 * because of it loses nothing, and whoever is asked for the data proves its name by its certificate.
 */

export type LogClaim =
  /** It holds no log, and begins none by itself. */
  | { readonly type: 'none' }
  /** It holds no log, and begins one when no other node has any. */
  | { readonly type: 'waiting' }
  /**
   * It is alone in a log in which nothing was ever written, and which it gives up for another one. `hasJoined`: it has looked for others. That
   * never changes once another node knows this one.
   */
  | { readonly type: 'empty'; readonly hasJoined: boolean }
  /**
   * It votes in a log that is never given up. `log` is the name of the log, and null while that is being begun. `isStored`: the data
   * outlasts the process.
   */
  | { readonly type: 'kept'; readonly log: string | null; readonly isStored: boolean };

/** A few bytes: all tags of a node share one packet. */
export function encodeClaim(claim: LogClaim): string {
  if (claim.type === 'none') return 'n';
  if (claim.type === 'waiting') return 'w';
  if (claim.type === 'empty') return claim.hasJoined ? 'j' : 'e';
  return `${claim.isStored ? 'd' : 'm'}${claim.log ?? ''}`;
}

/** @returns null for a node that tells nothing, as those of older releases, and for anything that is no claim. */
export function decodeClaim(text: string | undefined): LogClaim | null {
  const match = /^(?:([nwej])|([dm])([0-9a-f]{0,16}))$/.exec(text ?? '');
  if (match === null) return null;
  const [, letter, place, log] = match;
  if (letter === 'n') return { type: 'none' };
  if (letter === 'w') return { type: 'waiting' };
  if (letter === 'e' || letter === 'j') return { type: 'empty', hasJoined: letter === 'j' };
  return { type: 'kept', log: log === '' || log === undefined ? null : log, isStored: place === 'd' };
}
