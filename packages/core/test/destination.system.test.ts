import { execFileSync } from 'node:child_process';
import { linkSync, mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { destinationOf } from '../src/node/destination.ts';

describe.skipIf(process.platform === 'win32')('the destination of a file', () => {
  let root = '';
  const at = (name: string): string => `${root}/${name}`;
  beforeAll(() => {
    root = realpathSync(mkdtempSync(`${tmpdir()}/destination-`));
    for (const name of ['volume/deep', 'node/wal', 'node/sql']) mkdirSync(at(name), { recursive: true });
    for (const name of ['input', 'volume/old', 'node/identity.json', 'node/sql/data.db-checksums'])
      writeFileSync(at(name), '');
    for (const [name, target] of Object.entries({
      link: 'volume/old',
      dangling: 'volume/new',
      deep: 'volume/deep',
      soft: 'input',
      log: 'node/wal',
      loop: 'loop',
    }))
      symlinkSync(target, at(name));
    linkSync(at('input'), at('hard'));
    execFileSync('mkfifo', [at('pipe')]);
  });
  afterAll(() => rmSync(root, { recursive: true }));

  it.each([
    ['new', 'new'],
    ['link', 'volume/old'],
    ['dangling', 'volume/new'],
    ['deep/../new', 'volume/new'],
    ['node/monday.backup', 'node/monday.backup'],
    ['volume/data.db', 'volume/data.db'],
  ])('%s is the file %s', (name, real) => {
    expect(destinationOf(at(name), { inputs: [at('input')] })).toEqual({
      path: at(real),
      isStream: false,
      isStandardOutput: false,
    });
  });

  it.each([
    ['input', 'same file'],
    ['volume/../input', 'same file'],
    ['soft', 'same file'],
    ['hard', 'same file'],
    ['volume', 'a directory'],
    ['missing/', 'a directory'],
    ['pipe', 'not a regular file'],
    ['node/identity.json', 'data directory'],
    ['node/sql/data.db', 'data directory'],
    ['log/new', 'data directory'],
    ['loop', 'ELOOP'],
  ])('%s is refused: %s', (name, reason) => {
    expect(() => destinationOf(at(name), { inputs: [at('input')], needsFile: true })).toThrow(reason);
  });

  it('is a stream for a pipe, a device and standard output', () => {
    expect(destinationOf(at('pipe'))).toMatchObject({ isStream: true, isStandardOutput: false });
    expect(destinationOf('/dev/null').isStream).toBe(true);
    expect(destinationOf('/dev/stdout')).toMatchObject({ isStream: true, isStandardOutput: true });
  });
});
