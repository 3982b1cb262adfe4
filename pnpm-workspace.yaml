packages:
  - packages/*
  - tools/*
catalog:
  '@arethetypeswrong/cli': 0.18.5
  '@chainsafe/libp2p-yamux': ^8.0.1
  '@grpc/grpc-js': ^1.14.7
  '@jest/globals': ^30.5.2
  '@libsql/client': ^0.18.0
  '@libsql/kysely-libsql': ^0.4.1
  '@mikro-orm/core': ^6.6.0
  '@mikro-orm/libsql': ^6.6.0
  '@nestjs/common': ^11.1.0
  '@peculiar/x509': ^2.2.0
  '@photostructure/sqlite': 2.6.0
  '@preact/signals': ^2.11.4
  '@prisma/adapter-libsql': ^7.10.1
  '@statelyai/inspect': ^0.7.2
  '@swc/wasm-typescript': ^1.16.2
  '@types/node': ^20.19.0
  '@types/ws': ^8.18.2
  '@types/pg': ^8.23.1
  axe-core: ^4.14.1
  classic-level: ^3.0.0
  commander: 14.0.3
  consola: ^3.4.2
  csv-parse: ^7.0.3
  croner: ^11.2.0
  drizzle-orm: ^0.45.4
  elkjs: ^0.13.0
  esbuild: ^0.28.2
  esbuild-wasm: ^0.28.2
  fast-check: ^4.10.2
  jest: ^30.5.2
  kysely: ^0.28.21
  lmdb: ^3.5.9
  msgpackr: ^2.1.3
  nats: ^2.29.3
  oxc-parser: 0.159.0
  oxfmt: 0.79.0
  oxlint: 1.94.0
  oxlint-tsgolint: 7.0.2007
  pg: ^8.23.1
  picocolors: ^1.1.1
  pino: ^10.4.0
  playwright-core: ^1.66.1
  preact: ^11.3.0
  publint: 0.3.25
  re2js: ^2.10.0
  reflect-metadata: ^0.2.2
  rolldown: 1.2.19
  # The engine of earlier releases, for upgrade tests.
  sqlite-previous: npm:@photostructure/sqlite@1.2.1
  tsx: ^4.23.15
  turbo: ^2.11.11
  typescript: 7.0.2
  vitest: ^4.1.12
  ws: ^8.23.4
  xstate: ^5.20.0
  # The ends of that range, for tools/lab/test/xstate.system.test.ts.
  xstate-newest: npm:xstate@^5.33.4
  xstate-oldest: npm:xstate@5.20.0
  zod: ^4.6.7
# Adapters of ORMs depend on several versions of it, each with a database of its own.
overrides:
  '@libsql/client': 'catalog:'
allowBuilds:
  '@parcel/watcher': false
  '@photostructure/sqlite': false
  classic-level: false
  esbuild: false
  lmdb: false
  msgpackr-extract: false
  protobufjs: false
  unrs-resolver: false
strictPeerDependencies: true
engineStrict: true
minimumReleaseAge: 0
disallowWorkspaceCycles: true
verifyDepsBeforeRun: install
updateNotifier: false
# Otherwise pnpm tries to fetch itself for every platform before it runs a script.
pmOnFail: ignore
