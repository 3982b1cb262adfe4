/** Binds the choice of the log to the parts of a node: the tags of its gossip, and its replicated logs. */
import { type ClusterError, complete, describeError, type Logger } from '@cluster/core';
import type { CoordinationComponent } from '../coordination/ports.ts';
import type { LogComponent } from '../replication/ports.ts';
import type { MembershipComponent, MemberView } from '../membership/ports.ts';
import type { Dispatcher } from '../messaging/dispatcher.ts';
import type { NodeContext } from '../context.ts';
import { managerError } from '../errors.ts';
import { tagNames } from '../membership/node-info.ts';
import { decodeClaim, encodeClaim, type LogClaim } from './log-claim.ts';
import { type KnownPeer, LogChoice } from './log-choice.ts';
import { OlderPeers } from './older-peers.ts';
import type { OwnLogComponent } from './ports.ts';

export interface NodeLogOptions {
  readonly context: NodeContext;
  readonly membership: MembershipComponent;
  readonly coordination?: CoordinationComponent | null | undefined;
  readonly ownLogs?: OwnLogComponent | null | undefined;
  readonly dispatcher: Dispatcher;
  /** The log of this node; null where it has none, or has lost it. */
  readonly log: () => LogComponent | null;
  /** Whether this node has looked for others while it knew none. */
  readonly hasJoined: () => boolean;
  /** Whether the configured addresses of other nodes are those of this node alone. */
  readonly isAlone: () => boolean;
  /** The node is about to give up its log. */
  readonly onGivenUp: () => void;
  /** The log of this node, or what this node knows of those of others, may have changed. */
  readonly onChange: () => void;
}

/** Begins to apply the rule at this node. */
export function chooseLog(options: NodeLogOptions): LogChoice {
  const { context, coordination, dispatcher, membership, ownLogs = null } = options;
  const { clock, config, logger, nodeId } = context;
  const older = new OlderPeers(dispatcher, () => choice.look());
  const isNode = ({ id, tags }: MemberView): boolean =>
    id !== nodeId && tags[tagNames.transport] !== undefined;
  const restart = async (as: 'waiting' | 'alone'): Promise<void> => {
    if (ownLogs === null) throw managerError('MANAGER_INTERNAL', 'Named voters keep their log.');
    logger.log('info', describeRestart[as]);
    if (as === 'waiting') options.onGivenUp();
    await coordination?.leaveGroup();
    await ownLogs.restart(as);
    coordination?.enterGroup();
    options.onChange();
  };
  const choice: LogChoice = new LogChoice({
    nodeId,
    clock,
    peers: () =>
      membership
        .members()
        .filter(isNode)
        .map((member): KnownPeer => {
          const { id, tags } = member;
          const state = stateOf(member);
          const claim = decodeClaim(tags[tagNames.log]);
          if (claim !== null) return { id, state, claim };
          const mustKnow = state === 'alive' && ownLogs?.hasContent === false;
          return { id, state, claim: mustKnow ? older.claimOf(member) : { type: 'none' } };
        }),
    claim: () => claimOf(options.log(), ownLogs, config.dataDir !== undefined, options.hasJoined()),
    announce: (claim) => announce(membership, claim, logger),
    restart: (as, done) => void complete(() => restart(as), done),
    mayBeginAlone: () =>
      ownLogs?.hasJoined === false && ((config.join ?? []).length === 0 || options.isAlone()),
  });
  choice.onLook(() => {
    ownLogs?.decided();
    options.onChange();
  });
  ownLogs?.guard(() => choice.mayWrite());
  return choice;
}

function stateOf({ state }: MemberView): KnownPeer['state'] {
  if (state === 'Alive' || state === 'Suspect') return 'alive';
  return state === 'Dead' ? 'dead' : 'left';
}

const describeRestart = {
  waiting: 'another node has a log that counts: this one gives up its own, in which nothing was written',
  alone: 'no node has a replicated log: this one begins it',
};

function claimOf(
  log: LogComponent | null,
  ownLogs: OwnLogComponent | null,
  isStored: boolean,
  hasJoined: boolean,
): LogClaim {
  if (log === null) return { type: 'none' };
  const { appliedIndex, lastIndex, log: name = null, standing, voters } = log.status();
  const mayGiveUp = ownLogs?.hasContent === false;
  // A former member keeps what it has. Perhaps it is the last copy.
  if (standing !== 'voter') return { type: mayGiveUp && lastIndex === 0 ? 'waiting' : 'none' };
  // What a stored log contains is known once it is applied.
  if (mayGiveUp && appliedIndex < lastIndex) return { type: 'kept', log: null, isStored };
  return mayGiveUp && voters.length === 1
    ? { type: 'empty', hasJoined }
    : { type: 'kept', log: name, isStored };
}

function announce(membership: MembershipComponent, claim: LogClaim, logger: Logger): void {
  try {
    membership.setTag?.(tagNames.log, encodeClaim(claim));
  } catch (error) {
    // The metadata of the application fills the packet. The others take this node for one of an older release, and ask it.
    logger.log('warn', 'the other nodes are not told what log this one has', { error: describeError(error) });
  }
}

/** The refusal of a join that would bring two logs with data into one cluster. */
export function twoLogs(foreignMembers: readonly string[]): ClusterError {
  return managerError(
    'MANAGER_VOTERS_REQUIRED',
    `This node and ${foreignMembers.join(', ')} have a replicated log each, and something may be written in both.`,
    {
      advice:
        'Decide which data counts. Start the nodes of the other log with an empty dataDir and `voters: []`, let them join, and addNode() them.',
      retry: 'useless',
    },
  );
}
