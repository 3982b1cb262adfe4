import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { scope } from '../src/manifest.ts';
import { packageNames } from '../src/repository-manifest.ts';
import { readManifest } from '../src/whole-package.ts';

const root = join(import.meta.dirname, '../../..');

it("the image's lockfile has what a node needs, in the versions that the workspace tests", () => {
  const needed: Record<string, string> = {};
  for (const name of packageNames(root)) {
    const directory = join(root, 'packages', name);
    if (name === 'lab' || name === 'sim') continue;
    // The image has the optional S3 client, because its users cannot add it.
    const optional = name === 'manager' ? ['@aws-sdk/client-s3'] : [];
    for (const dependency of [...Object.keys(readManifest(directory).dependencies ?? {}), ...optional]) {
      if (dependency.startsWith(scope)) continue;
      const manifest = readFileSync(join(directory, 'node_modules', dependency, 'package.json'), 'utf8');
      needed[dependency] = (JSON.parse(manifest) as { readonly version: string }).version;
    }
  }
  const read = (name: string): string => readFileSync(join(root, 'tools/release/image', name), 'utf8');
  type Dependent = { readonly dependencies: object };
  const { packages } = JSON.parse(read('package-lock.json')) as {
    readonly packages: Record<string, Dependent>;
  };
  expect((JSON.parse(read('package.json')) as Dependent).dependencies).toEqual(needed);
  expect(packages['']?.dependencies).toEqual(needed);
  // npm then downloads from the registry that the image builder has configured.
  expect(read('package-lock.json')).not.toContain('"resolved"');
});
