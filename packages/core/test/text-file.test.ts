import { expect, it } from 'vitest';
import { decodeText } from '@cluster/core/node';

it('refuses a text of which letters would be lost, and says how to save it', () => {
  const inWindows1252 = Buffer.from('{"rack": "Zürich"}', 'latin1');
  expect(() => decodeText(inWindows1252, true)).toThrow('may be Windows-1252 (ANSI): save it as UTF-8');
  // Of PEM only the ASCII in it counts.
  expect(decodeText(inWindows1252)).toContain('{"rack": "Z');
  expect(() => decodeText(Buffer.from('\uFEFF\0{\0', 'utf16le'))).toThrow('UTF-32');
  expect(decodeText(Buffer.from('\uFEFF"Zürich"', 'utf16le'), true)).toBe('"Zürich"');
});
