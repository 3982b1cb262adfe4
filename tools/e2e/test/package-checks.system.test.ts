import { checkPackage, packageNames } from '@cluster/release';
import { expect, it } from 'vitest';
import { packedRelease, packTimeoutMs, root } from './testing.ts';

it('every tarball passes publint and attw', { timeout: 2 * packTimeoutMs }, async () => {
  const { whole, single } = await packedRelease();
  const checked: string[] = [];
  for (const file of [whole, ...single]) await checkPackage(root, file, (line) => checked.push(line));
  expect(checked).toHaveLength(packageNames(root).length + 1);
});
