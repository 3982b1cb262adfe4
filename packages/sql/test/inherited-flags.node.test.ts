import { expect, it } from 'vitest';
import { inheritedOptions } from '../src/node/threads/inherited-flags.ts';

it.each([
  ['worker.js', '--require ./telemetry.cjs --import=./otel.mjs -r dotenv/config', ''],
  ['worker.js', '--input-type=module -e code --inspect=9229 --max-old-space-size=100', ''],
  ['worker.js', '-r ./telemetry.cjs --import tsx -C dev --no-warnings', '--import tsx -C dev --no-warnings'],
  [
    'worker.js',
    '--require /app/.pnp.cjs --conditions=a --import ./app.tsx',
    '--require /app/.pnp.cjs --conditions=a',
  ],
  ['worker.ts', '--import ./own-loader.mjs --input-type module', '--import ./own-loader.mjs'],
])('%s inherits from "%s" only "%s"', (program, given, kept) => {
  const host = { execArgv: given.split(' '), env: { NODE_OPTIONS: given, OTHER: 'kept' } };
  const { execArgv, env } = inheritedOptions(new URL(`file:///${program}`), host);
  expect([execArgv.join(' '), env]).toEqual([kept, { NODE_OPTIONS: kept, OTHER: 'kept' }]);
});

it('keeps a quoted path in NODE_OPTIONS together', () => {
  const env = { NODE_OPTIONS: '--require "/my app/telemetry.cjs" --require "/my app/.pnp.cjs"' };
  expect(inheritedOptions(new URL('file:///worker.js'), { execArgv: [], env }).env).toEqual({
    NODE_OPTIONS: '--require "/my app/.pnp.cjs"',
  });
});
