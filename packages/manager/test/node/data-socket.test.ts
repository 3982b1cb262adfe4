import { expect, it, onTestFinished } from 'vitest';
import { whyUnreachable } from '../../src/node/data-socket.ts';

it.each([
  ['darwin', /^No node is running on the data directory "\/.+\/data"\.$/],
  ['win32', /^Cannot reach a node on data: .* Windows\. .* WSL\.$/],
])('explains a missing socket on %s', (value, expected) => {
  const { platform } = process;
  onTestFinished(() => void Object.defineProperty(process, 'platform', { value: platform }));
  Object.defineProperty(process, 'platform', { value });
  expect(whyUnreachable('data', { code: 'ENOENT' })).toMatch(expected);
});
