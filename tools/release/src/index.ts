export {
  installedFields,
  releasedVersion,
  updateRepositoryManifest,
  updateVersions,
} from './repository-manifest.ts';
export { clearRelease, type Release, type ReleaseOptions, writeRelease, writeUnpacked } from './release.ts';
export { tryRelease, type TryOptions } from './try-release.ts';
