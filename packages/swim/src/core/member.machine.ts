/**
 * The local view of one other member (SWIM 4.2: the suspicion subprotocol and its incarnation numbers).
 *
 * The machine has no context: incarnation, address and accusers are columns of the member table, and each event carries the few
 * facts that a decision needs. Only the incarnation decides whether a claim is accepted: `alive` must be newer than the known
 * incarnation, `suspect` and `dead` at least as new. So the order in which gossip arrives does not matter.
 */
import { effect } from '@cluster/core';
import { setup } from 'xstate';
import type { Alive, Dead, Suspect } from './messages.ts';

export type MemberNotice = 'Joined' | 'Updated';

export type MemberEvent =
  | {
      readonly type: 'ALIVE_HEARD';
      readonly claim: Alive;
      /** The incarnation on record. */
      readonly known: number;
      /** The claimed address differs from the one on record. */
      readonly elsewhere: boolean;
      /** The member has been gone for so long that another address may take its name. */
      readonly reclaimable: boolean;
      /** The claimed address differs, and the application has proof that the member is there. */
      readonly vouched: boolean;
    }
  /** The member has left, yet a process still responds under its name at the recorded address. `claim` names another address. */
  | { readonly type: 'OLD_ADDRESS_ACKED'; readonly claim: Alive }
  | { readonly type: 'OLD_ADDRESS_TIMEOUT'; readonly claim: Alive }
  | {
      readonly type: 'SUSPECT_HEARD';
      readonly claim: Suspect;
      readonly known: number;
      /** The accuser has not been counted for this suspicion yet. */
      readonly isNewAccuser: boolean;
      /** Remaining time of the suspicion once this accusation counts. */
      readonly timeoutMs: number;
      /** Time of a new suspicion, which an accusation of a newer incarnation starts. */
      readonly freshTimeoutMs: number;
    }
  | { readonly type: 'DEAD_HEARD'; readonly claim: Dead; readonly known: number }
  | { readonly type: 'LEFT_HEARD'; readonly claim: Dead; readonly known: number }
  | { readonly type: 'REAP_DUE' };

type Claimed = Extract<MemberEvent, { known: number }>;

const newer = (event: Claimed): boolean => event.claim.incarnation > event.known;
const notOlder = (event: Claimed): boolean => event.claim.incarnation >= event.known;

type ClaimEvent = Extract<MemberEvent, { claim: unknown }>;

/** An action that gets the claim of its event. */
const withClaim = <Type extends string>(type: Type) => ({
  type,
  params: <E extends ClaimEvent>({ event }: { event: E }): { claim: E['claim'] } => ({ claim: event.claim }),
});

const acceptAlive = (notice: MemberNotice) => ({
  type: 'acceptAlive' as const,
  params: ({ event }: { event: { claim: Alive } }) => ({ claim: event.claim, notice }),
});

/** The local view of another member's state: alive, suspect, dead or left. */
export const memberMachine = setup({
  types: { events: {} as MemberEvent },
  actions: {
    /** Adopts the claim's record and gossips it. `notice` is the event to report if the record differs. */
    acceptAlive: effect<{ claim: Alive; notice: MemberNotice }>(),
    reportConflict: effect<{ claim: Alive }>(),
    /** Pings the old address. Results in OLD_ADDRESS_ACKED or OLD_ADDRESS_TIMEOUT, or in neither when too many checks are open. */
    pingOldAddress: effect<{ claim: Alive }>(),
    startSuspicion: effect<{ claim: Suspect }>(),
    confirmSuspicion: effect<{ claim: Suspect }>(),
    acceptDeath: effect<{ claim: Dead }>(),
    acceptLeave: effect<{ claim: Dead }>(),
    /** The suspicion has timed out, so this member declares the suspect dead itself. */
    declareDead: effect(),
    forget: effect(),
  },
  guards: {
    claimIsNewer: ({ event }) => newer(event as Claimed),
    claimIsNotOlder: ({ event }) => notOlder(event as Claimed),
    addressIsVerified: ({ event }) => event.type === 'ALIVE_HEARD' && event.vouched,
    addressDiffers: ({ event }) => event.type === 'ALIVE_HEARD' && event.elsewhere,
    nameIsTaken: ({ event }) =>
      event.type === 'ALIVE_HEARD' && event.elsewhere && !event.reclaimable && !event.vouched,
    claimIsNewerOrAddressDiffers: ({ event }) =>
      event.type === 'ALIVE_HEARD' && (event.elsewhere || newer(event)),
    accuserIsNew: ({ event }) => event.type === 'SUSPECT_HEARD' && event.isNewAccuser && notOlder(event),
  },
  delays: {
    suspicionTimeout: ({ event }) => {
      if (event.type !== 'SUSPECT_HEARD') return 0;
      return newer(event) ? event.freshTimeoutMs : event.timeoutMs;
    },
  },
}).createMachine({
  id: 'swim.member',
  initial: 'alive',
  states: {
    alive: {
      description: 'It answers, or no member has claimed otherwise about its latest incarnation.',
      on: {
        ALIVE_HEARD: [
          { guard: 'addressIsVerified', actions: acceptAlive('Updated') },
          { guard: 'addressDiffers', actions: withClaim('reportConflict') },
          { guard: 'claimIsNewer', actions: acceptAlive('Updated') },
        ],
        SUSPECT_HEARD: { guard: 'claimIsNotOlder', target: 'suspect', actions: withClaim('startSuspicion') },
        DEAD_HEARD: { guard: 'claimIsNotOlder', target: 'dead', actions: withClaim('acceptDeath') },
        LEFT_HEARD: { guard: 'claimIsNotOlder', target: 'left', actions: withClaim('acceptLeave') },
      },
    },
    suspect: {
      description:
        'A member could not reach it. It may refute with a higher incarnation until the suspicion runs out (SWIM 4.2). ' +
        'Each independent accuser shortens the wait (Lifeguard, LHA-Suspicion).',
      after: { suspicionTimeout: { target: 'dead', actions: 'declareDead' } },
      on: {
        ALIVE_HEARD: [
          { guard: 'addressIsVerified', target: 'alive', actions: acceptAlive('Updated') },
          { guard: 'addressDiffers', actions: withClaim('reportConflict') },
          { guard: 'claimIsNewer', target: 'alive', actions: acceptAlive('Updated') },
        ],
        SUSPECT_HEARD: [
          // The member has refuted in between, and we missed it: the new accusation starts a new suspicion of full length.
          // Deviation: memberlist counts this as a confirmation of the old suspicion, and would declare the old incarnation dead.
          { guard: 'claimIsNewer', target: 'suspect', reenter: true, actions: withClaim('startSuspicion') },
          { guard: 'accuserIsNew', target: 'suspect', reenter: true, actions: withClaim('confirmSuspicion') },
        ],
        DEAD_HEARD: { guard: 'claimIsNotOlder', target: 'dead', actions: withClaim('acceptDeath') },
        LEFT_HEARD: { guard: 'claimIsNotOlder', target: 'left', actions: withClaim('acceptLeave') },
      },
    },
    dead: {
      description:
        'Declared dead. It stays on record for a while, so that old gossip cannot revive it. It may still refute.',
      on: {
        ALIVE_HEARD: [
          { guard: 'nameIsTaken', actions: withClaim('reportConflict') },
          { guard: 'claimIsNewerOrAddressDiffers', target: 'alive', actions: acceptAlive('Joined') },
        ],
        // Members that missed the leave mistook the silence for a failure. The leave wins, so that all members end in the same
        // state.
        LEFT_HEARD: { guard: 'claimIsNotOlder', target: 'left', actions: withClaim('acceptLeave') },
        REAP_DUE: { target: 'reaped', actions: 'forget' },
        // SUSPECT_HEARD, DEAD_HEARD: the member is dead already.
      },
    },
    left: {
      description:
        'It has left. Its name is free for another address as soon as the old one stops responding.',
      on: {
        ALIVE_HEARD: [
          // Deviation: memberlist accepts the new address immediately. One packet with a forged leave and a forged address would
          // then take over the name, and the true member's claims would come from an address that differs from the recorded one.
          { guard: 'nameIsTaken', actions: withClaim('pingOldAddress') },
          { guard: 'claimIsNewerOrAddressDiffers', target: 'alive', actions: acceptAlive('Joined') },
        ],
        OLD_ADDRESS_TIMEOUT: { target: 'alive', actions: acceptAlive('Joined') },
        OLD_ADDRESS_ACKED: { actions: withClaim('reportConflict') },
        REAP_DUE: { target: 'reaped', actions: 'forget' },
        // SUSPECT_HEARD, DEAD_HEARD, LEFT_HEARD: a member that has left cannot fail any more.
      },
    },
    reaped: {
      type: 'final',
      description: 'Reaped: it is no longer in the member table.',
    },
  },
});
