export {
  installedFields,
  packageNames,
  releasedVersion,
  updateRepositoryManifest,
  updateVersions,
} from './repository-manifest.ts';
export {
  checkPackage,
  clearRelease,
  type Release,
  type ReleaseOptions,
  writeRelease,
  writeUnpacked,
} from './release.ts';
export { tryRelease, type TryOptions } from './try-release.ts';
export { scope } from './manifest.ts';
export { run } from './run.ts';
export { readManifest } from './whole-package.ts';
