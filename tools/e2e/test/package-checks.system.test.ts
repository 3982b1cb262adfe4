import { checkPackage, packageNames } from '@cluster/release';
import { expect, it } from 'vitest';
import { packedRelease, packTimeoutMs, root } from './testing.ts';

it("the manager's tarball passes publint and attw", { timeout: packTimeoutMs }, async () => {
  const { single } = await packedRelease();
  const checked: string[] = [];
  for (const file of single.filter((one) => /cluster-manager-[^/]*$/.test(one)))
    await checkPackage(root, file, (line) => checked.push(line));
  expect(checked).toHaveLength(1);
});

// attw compiles each entry point four times. `pnpm release` runs these checks too.
it('every tarball passes publint and attw', { tags: 'night', timeout: 2 * packTimeoutMs }, async () => {
  const { whole, single } = await packedRelease();
  const checked: string[] = [];
  for (const file of [whole, ...single]) await checkPackage(root, file, (line) => checked.push(line));
  expect(checked).toHaveLength(packageNames(root).length + 1);
});
