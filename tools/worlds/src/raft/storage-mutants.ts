/**
 * Planted bugs in how a replica recognises other replicas and its own storage. They change the labels of messages, so that
 * production code stays unchanged.
 */
import type { Clock, Done } from '@cluster/core';
import type { RaftChannel, RecoveredLog } from '@cluster/raft';
import { decodeMessage, encodeMessage, type Envelope, type LogLoss } from '@cluster/raft/internal';
import type { Mutant } from './mutants.ts';

type Label = NonNullable<Envelope['label']>;

/**
 * @param heard changes the label of a received message; `own` is the replica's own last label.
 * @param told changes the label of a sent message; `calledAs` is how that peer has last named the replica.
 */
const relabelled = (
  channel: RaftChannel,
  heard: (label: Label, own: Label) => Label,
  told: (label: Label, calledAs: number) => Label = (label) => label,
): RaftChannel => {
  let own: Label | undefined;
  const calls = new Map<string, number>();
  return {
    send: (to, bytes) => {
      const decoded = decodeMessage(bytes, bytes.length);
      if (!('message' in decoded) || decoded.label === undefined) return channel.send(to, bytes);
      own = decoded.label;
      channel.send(to, encodeMessage({ ...decoded, label: told(own, calls.get(to) ?? own.calledAs) }));
    },
    onMessage: (receive) =>
      channel.onMessage((from, bytes) => {
        const decoded = decodeMessage(bytes, bytes.length);
        if (!('message' in decoded) || decoded.label === undefined || own === undefined)
          return receive(from, bytes);
        calls.set(from, decoded.label.knownAs);
        receive(from, encodeMessage({ ...decoded, label: heard(decoded.label, own) }));
      }),
  };
};

/** Whether a replica had a log when it started. The clock identifies its process, because all its ports share it. */
const startedEmpty = new WeakMap<Clock, boolean>();

/** When others know a replica by another start, it behaves as if it were the one that they know. */
const trustsItself = (name: string, whenEmpty: boolean): Mutant => ({
  name,
  storage: (storage, clock) => ({
    write: (groupId, write, done) => storage.write(groupId, write, done),
    recover: (groupId, done) =>
      storage.recover(groupId, (outcome) => {
        if (outcome.ok)
          startedEmpty.set(clock, outcome.value.entries.length === 0 && outcome.value.base.index === 0);
        done(outcome);
      }),
  }),
  channel: (channel, clock) =>
    relabelled(
      channel,
      (label, own) =>
        startedEmpty.get(clock) === whenEmpty && label.knownAs > 0 ? { ...label, knownAs: own.start } : label,
      (label, calledAs) =>
        startedEmpty.get(clock) === whenEmpty ? { ...label, calledAs, isWhole: true } : label,
    ),
});

/** A replica that has lost everything votes immediately, and its acknowledgements count. */
export const wipedVoterVotes: Mutant = trustsItself('a wiped voter that votes', true);

/** A replica with an older copy of its disk continues as if it had lost nothing. */
export const olderCopyTrusted: Mutant = trustsItself('an older copy that counts as up to date', false);

/** A replica accepts messages with any other log ID as its own. */
export const foreignMemberBelieved: Mutant = {
  name: 'the word of a foreign member that is believed',
  channel: (channel) =>
    relabelled(channel, (label, own) =>
      label.log === own.log ? label : { ...label, log: own.log, isAgreed: own.isAgreed },
    ),
};

/** The log reports another loss than it has found, or none. */
const misreporting = (name: string, reported: { readonly loss?: LogLoss }): Mutant => {
  const changed =
    (done: Done<RecoveredLog>): Done<RecoveredLog> =>
    (outcome) => {
      if (!outcome.ok || outcome.value.loss === undefined) return done(outcome);
      const { storage = null, ...log } = outcome.value;
      Reflect.deleteProperty(log, 'loss');
      if (storage !== null) Reflect.deleteProperty(storage, 'loss');
      done({ ok: true, value: { ...log, storage, ...reported } });
    };
  return {
    name,
    storage: (storage) => ({
      recover: (groupId, done) => storage.recover(groupId, changed(done)),
      repair: (groupId, mayDiscard, done) => storage.repair?.(groupId, mayDiscard, changed(done)),
      write: (groupId, write, done) => storage.write(groupId, write, done),
    }),
  };
};

export const lossTakenForTornWrite: Mutant = misreporting('lost frames that are taken for a torn write', {});
export const lostVoteIgnored: Mutant = misreporting('a lost vote that is taken for lost entries', {
  loss: 'entries',
});

/** A candidate does not say that its log is incomplete, so the longest of the truncated logs wins. */
export const incompleteLogUnreported: Mutant = {
  name: 'an incomplete log that is not reported',
  channel: (channel) => ({
    onMessage: (receive) => channel.onMessage(receive),
    send: (to, bytes) => {
      const decoded = decodeMessage(bytes, bytes.length);
      if (!('message' in decoded) || decoded.message.type !== 'voteRequest') return channel.send(to, bytes);
      Reflect.deleteProperty(decoded.message, 'isIncomplete');
      channel.send(to, encodeMessage(decoded));
    },
  }),
};
