import { expect, it } from 'vitest';
import { ClaimsCore, type ClaimsEffect, type ClaimsInput } from '../src/locks/claims-core.ts';

type Event = ClaimsInput['type'];

/** The core's effects when these events happen to one claim, and the resulting state. */
function outcomeOf(events: readonly Event[]): { readonly done: readonly string[]; readonly state: string } {
  const core = new ClaimsCore();
  const done: string[] = [];
  const emit = (effect: { readonly type: string }): void => void done.push(effect.type);
  for (const type of ['WANTED', ...events] as const)
    core.handle({ type, claim: '1' }, 0, { emit, observer: null });
  return { done, state: core.stateOf('1') ?? 'released' };
}

const held = ['WRITTEN', 'FIRST_IN_QUEUE'] as const;
const got: readonly ClaimsEffect['type'][] = ['write', 'checkQueue', 'notifyAcquired'];

it.each<[string, readonly Event[], readonly ClaimsEffect['type'][], string]>([
  ['is held when it is the first one', held, got, 'held'],
  ['is removed after its release', [...held, 'RELEASED'], [...got, 'remove'], 'releasing'],
  ['is gone after its removal', [...held, 'RELEASED', 'REMOVED'], [...got, 'remove', 'forget'], 'released'],
  [
    'needs no removal once its node lease has ended',
    [...held, 'RELEASED', 'LEASE_ENDED'],
    [...got, 'remove', 'forget'],
    'released',
  ],
  [
    'is lost when the node lease lapses, and makes room',
    [...held, 'LEASE_LAPSED'],
    [...got, 'notifyLost', 'remove'],
    'releasing',
  ],
  [
    'is lost when the node lease ends',
    [...held, 'LEASE_ENDED'],
    [...got, 'notifyLost', 'forget'],
    'released',
  ],
  [
    'is lost when somebody removes it by hand',
    [...held, 'REMOVED'],
    [...got, 'notifyLost', 'forget'],
    'released',
  ],
  [
    'is written again when it was removed while it waited',
    ['WRITTEN', 'REMOVED'],
    ['write', 'checkQueue', 'write'],
    'writing',
  ],
  [
    'is written again when its node lease ended while it waited',
    ['WRITTEN', 'LEASE_ENDED'],
    ['write', 'checkQueue', 'write'],
    'writing',
  ],
  ['is written again when its node lease ended before', ['LEASE_ENDED'], ['write', 'write'], 'writing'],
  [
    'keeps its place while the node lease has lapsed',
    ['WRITTEN', 'LEASE_LAPSED'],
    ['write', 'checkQueue'],
    'waiting',
  ],
  [
    'leaves the line when its caller gives up',
    ['WRITTEN', 'RELEASED'],
    ['write', 'checkQueue', 'remove'],
    'releasing',
  ],
  ['is removed only after it was written', ['RELEASED', 'WRITTEN'], ['write', 'remove'], 'releasing'],
  ['is removed after a writing of unknown outcome', ['FAILED'], ['write', 'remove'], 'releasing'],
  [
    'is removed after such a writing, also when its caller has gone',
    ['RELEASED', 'FAILED'],
    ['write', 'remove'],
    'releasing',
  ],
  [
    'was never written when its caller gave up and the node lease ended',
    ['RELEASED', 'LEASE_ENDED'],
    ['write', 'forget'],
    'released',
  ],
])('a claim %s', (_, events, done, state) => {
  expect(outcomeOf(events)).toEqual({ done, state });
});
