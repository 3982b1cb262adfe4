import { expect, it } from 'vitest';
import { Handshakes } from '../src/handshakes.ts';

it('a peer that opens many silent connections loses its oldest, and other peers lose none', () => {
  const handshakes = new Handshakes<string>(4);
  expect([handshakes.add('good', 'g1'), handshakes.add('bad', 'b1')]).toEqual([null, null]);
  const gone = Array.from({ length: 5 }, (_, i) => handshakes.add('bad', `b${i + 2}`));
  expect(gone).toEqual([null, null, 'b1', 'b2', 'b3']);
  handshakes.delete('good', 'g1');
  expect(handshakes.add('good', 'g2')).toBeNull();
  expect(handshakes.add('good', 'g3')).toBe('b4');
});
