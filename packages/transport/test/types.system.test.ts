import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';

test('responses and streams type-check with Node and web APIs, also when DOM types are loaded', () => {
  // `pnpm check` compiles the same file without them.
  const options = ['--target es2025 --lib es2026,dom,dom.iterable,dom.asynciterable --types node --strict'];
  options.push('--module nodenext --customConditions @cluster/source --allowImportingTsExtensions --noEmit');
  const compiler = join(import.meta.dirname, '../../../node_modules/typescript/bin/tsc');
  const program = join(import.meta.dirname, 'node-and-web.ts');
  const run = (): string =>
    execFileSync(
      process.execPath,
      [compiler, '--ignoreConfig', '--skipLibCheck', ...options.join(' ').split(' '), program],
      { encoding: 'utf8' },
    );
  expect(run).not.toThrow();
});
