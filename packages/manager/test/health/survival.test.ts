import { describe, expect, it } from 'vitest';
import { type Survival, survivalOf } from '../../src/health/survival.ts';

/** Voters by their datacenter, like `east east west`; a `!` marks one that is dead. */
function of(places: string): Survival {
  const voters = places.split(' ').map((place, i) => ({
    id: `n${i + 1}`,
    datacenter: place.replace('!', '').replace('-', ''),
    state: place.endsWith('!') ? ('down' as const) : ('up' as const),
  }));
  const available = voters.flatMap(({ id, state }) => (state === 'up' ? id : []));
  return survivalOf(voters, [{ group: 'data', voters: voters.map(({ id }) => id), available }]);
}
const without = (places: string): string =>
  of(places)
    .datacenters.flatMap(({ name, isSpare }) => (isSpare ? [name] : []))
    .join(' ');

describe('voter fault tolerance', () => {
  it.each([
    ['-', 0, ''],
    ['- - -', 1, ''],
    ['- -! -', 0, ''],
    ['-! -! -', -1, ''],
    ['east east west', 1, 'west'],
    ['east east west west', 1, ''],
    ['east east west west north', 2, 'east north west'],
    ['east east west west! north', 1, 'north west'],
  ])('%s: survives %d more failures, and the loss of the datacenters "%s"', (places, nodes, datacenters) => {
    expect([of(places).nodes, without(places)]).toEqual([nodes, datacenters]);
  });

  it.each([
    ['-', 'Add voters: three tolerate the failure of one.'],
    ['- - -', null],
    ['- -! -', 'Restart n2, or remove the nodes that will not return.'],
    [
      '-! -! -',
      'This node cannot reach n1, n2. Check the network, and restart them if they are down. If they are lost for good, run `cluster recover`.',
    ],
    ['east east west', 'Writes stop if east fails. Add 2 more voters in a third datacenter.'],
    ['east east west west', 'Writes stop if east or west fails. Add a fifth voter in a third datacenter.'],
    ['east east west west north', null],
    ['a a a b c', 'Writes stop if a fails. Add 2 more voters in the other datacenters.'],
  ])('%s: the advice is %s', (places, advice) => {
    expect(of(places).advice).toBe(advice);
  });

  it('following the advice helps', () => {
    expect(of('east east west north north').advice).toBeNull();
    expect(of('a a a b b c c').advice).toBeNull();
  });
});
