// The SQLite binding declares Node 22, but uses only Node-API 8 and runs on Node 20 (docs/decisions/0023-sqlite-binding.md).
// Correcting this one manifest keeps `engineStrict` on for all other dependencies.
exports.hooks = {
  readPackage: (manifest) =>
    manifest.name === '@photostructure/sqlite' ? { ...manifest, engines: { node: '>=20' } } : manifest,
};
