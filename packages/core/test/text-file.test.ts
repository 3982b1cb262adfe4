import { expect, it } from 'vitest';
import { decodeText } from '@cluster/core/node/support';

it('rejects a file whose encoding would lose characters, and explains how to save it', () => {
  const inWindows1252 = Buffer.from('{"rack": "Zürich"}', 'latin1');
  expect(() => decodeText(inWindows1252, true)).toThrow('may be Windows-1252 (ANSI): save it as UTF-8');
  // In PEM, only the ASCII matters.
  expect(decodeText(inWindows1252)).toContain('{"rack": "Z');
  expect(() => decodeText(Buffer.from('\uFEFF\0{\0', 'utf16le'))).toThrow('UTF-32');
  expect(decodeText(Buffer.from('\uFEFF"Zürich"', 'utf16le'), true)).toBe('"Zürich"');
});
