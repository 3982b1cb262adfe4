/**
 * Planted bugs in SWIM. They change the ports or the settings of a member, so that production code stays unchanged. The checker has
 * to find each of them.
 */
import type { Admission, SwimConfigInput } from '@cluster/swim';
import type { Message, SwimEngine } from '@cluster/swim/internal';

export interface SwimMutant {
  readonly name: string;
  readonly admission?: (member: () => SwimEngine) => Admission;
  /** Whether a member ignores this message of a packet. */
  readonly ignores?: (message: Message, member: string) => boolean;
  readonly settings?: Partial<SwimConfigInput>;
}

/** Refutations of a suspected member are ignored until it has been declared dead. */
export const refutationsIgnored: SwimMutant = {
  name: 'refutations are ignored',
  admission: (member) => ({
    admits: ({ name }) =>
      !member()
        .members()
        .some((one) => one.name === name && one.state === 'Suspect'),
  }),
};

/** No packet tells a member that it is considered dead. It learns of it by the next push/pull, so all converge in the end. */
export const deathsUntold: SwimMutant = {
  name: 'a member is not told that it is held dead',
  ignores: (message, member) => message.type === 'dead' && message.node === member,
};

/** Members never try to reconnect to dead members. So two sides that consider each other dead never merge again. */
export const deadNeverSought: SwimMutant = {
  name: 'the dead are never sought',
  settings: { reconnectPeriodMs: 0, rejoinPeriodMs: 0, gossipToTheDeadMs: 0 },
};

/** A suspicion lasts half as long again as it may. A crash is still noticed in time. */
export const suspicionsProlonged: SwimMutant = {
  name: 'suspicions last too long',
  settings: { suspectTimeoutMs: 1500, suspicionMult: 7 },
};
