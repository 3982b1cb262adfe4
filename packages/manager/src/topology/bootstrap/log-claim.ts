/**
 * What a node announces about its Raft log, as a gossip tag. The tag is a hint that tells peers whom to ask. A peer acts on it alone only
 * when nothing can be lost: to discard an empty log, or to refrain from bootstrapping.
 */

export type LogClaim =
  /** Not a voter, and never proposes a bootstrap. */
  | { readonly type: 'none' }
  /** Has no log, and proposes a bootstrap if no other node has one. */
  | { readonly type: 'waiting' }
  /** Is creating or replaying a log, or asking for an existing cluster. */
  | { readonly type: 'opening' }
  /** The only voter of a provisional log. `hasJoined`: it contacted the others, rather than being contacted. */
  | { readonly type: 'empty'; readonly hasJoined: boolean }
  /** A voter of a permanent log. `log` is the log ID, null before the first election. `isStored`: the data outlasts the process. */
  | { readonly type: 'kept'; readonly log: string | null; readonly isStored: boolean }
  /** A voter of a log that lost a split brain. */
  | { readonly type: 'fenced'; readonly log: string | null };

const plain = { n: 'none', w: 'waiting', o: 'opening' } as const;

/** A few bytes, because all tags of a node share one packet. */
export function encodeClaim(claim: LogClaim): string {
  if (claim.type === 'empty') return claim.hasJoined ? 'j' : 'e';
  if (claim.type === 'kept') return `${claim.isStored ? 'd' : 'm'}${claim.log ?? ''}`;
  return claim.type === 'fenced' ? `f${claim.log ?? ''}` : claim.type.charAt(0);
}

/** @returns null if the tag is missing or invalid. */
export function decodeClaim(text: string | undefined): LogClaim | null {
  const match = /^(?:([nwo])|([ej])|([dmf])([0-9a-f]{0,16}))$/.exec(text ?? '');
  if (match === null) return null;
  const [, simple, empty, kind, id] = match;
  if (simple !== undefined) return { type: plain[simple as keyof typeof plain] };
  if (empty !== undefined) return { type: 'empty', hasJoined: empty === 'j' };
  const log = id === undefined || id === '' ? null : id;
  return kind === 'f' ? { type: 'fenced', log } : { type: 'kept', log, isStored: kind === 'd' };
}
