/** The marker files beside a database. Worker threads use them too, so this module imports nothing. */

/** Exists while the replica is corrupt. */
export const markerOf = (path: string): string => `${path}-corrupt`;

/** Exists while the recomputed page checksums may cover a corrupt page. */
export const unverifiedMarkerOf = (path: string): string => `${path}-unverified`;
