import { runInThisContext } from 'node:vm';
import { expect, it } from 'vitest';
import { forwardingSignal, takesSignal } from '../../../src/base/takes-signal.ts';

it.each([
  ['request => 1', false],
  ['async () => 1', false],
  ['({ params: [key, value], statement }) => 1', false],
  ['({ async read(request,) { return signal; } }).read', false],
  ['(request, signal) => 1', true],
  ['async function read({ params }, { aborted }) {}', true],
  ['(request, signal = null) => 1', true],
  ['(request = f(), signal) => 1', true],
  ['(request /* ) */, signal) => 1', true],
  ['(...all) => 1', true],
  ['function (request) { return inner.apply(this, arguments); }', true],
  ['((request, signal) => 1).bind(null)', true],
  ['new Proxy((request) => 1, {})', true],
  ['Object.defineProperty((request, signal) => 1, "length", { value: 0 })', true],
])('%s takes a second argument: %s', (source, expected) => {
  expect(takesSignal(runInThisContext(`(${source})`), 2)).toBe(expected);
});

it('an adapter takes the signal only while the code behind it does', () => {
  let isTaken = false;
  const adapter = forwardingSignal(
    (signal: unknown) => signal,
    () => isTaken,
  );
  expect(takesSignal(adapter, 1)).toBe(false);
  isTaken = true;
  expect(takesSignal(adapter, 1)).toBe(true);
});
