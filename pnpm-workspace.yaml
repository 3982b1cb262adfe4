packages:
  - packages/*
  - tools/*
catalog:
  '@arethetypeswrong/cli': 0.18.6
  '@aws-sdk/client-s3': ^3.1204.0
  '@chainsafe/libp2p-yamux': ^8.0.1
  '@grpc/grpc-js': ^1.14.7
  '@jest/globals': ^30.5.2
  '@libsql/client': ^0.18.0
  '@libsql/kysely-libsql': ^0.4.1
  '@mikro-orm/core': 7.2.16
  '@mikro-orm/libsql': 7.2.16
  '@nestjs/common': ^12.9.0
  '@peculiar/asn1-schema': ^3.3.1
  '@peculiar/x509': ^3.2.0
  '@photostructure/sqlite': 2.6.0
  '@preact/signals': ^2.12.0
  '@prisma/adapter-libsql': ^7.10.1
  '@statelyai/inspect': ^0.7.3
  '@swc/wasm-typescript': ^1.16.32
  '@types/node': ^26.6.13
  '@types/ws': ^8.18.2
  '@types/pg': ^8.23.1
  asn1js: ^4.1.0
  axe-core: ^4.14.2
  classic-level: ^3.0.0
  commander: 15.1.0
  consola: ^3.4.2
  csv-parse: ^7.0.3
  croner: ^11.2.3
  drizzle-orm: ^0.45.4
  elkjs: ^0.13.0
  esbuild: ^0.28.2
  esbuild-wasm: ^0.28.2
  fast-check: ^5.0.1
  jest: ^30.5.2
  kysely: ^0.29.10
  lmdb: ^3.5.12
  msgpackr: ^2.1.6
  nats: ^2.29.3
  oxc-parser: 0.166.0
  oxfmt: 0.86.0
  oxlint: 1.101.0
  oxlint-tsgolint: 7.1.2003
  pg: ^8.23.1
  picocolors: ^1.1.1
  pino: ^10.4.0
  playwright-core: ^1.66.1
  preact: ^11.3.0
  publint: 0.3.25
  re2js: ^2.14.0
  reflect-metadata: ^0.2.2
  rolldown: 1.6.0
  # The engine of earlier releases, for upgrade tests.
  sqlite-previous: npm:@photostructure/sqlite@1.2.1
  tsx: ^4.23.18
  turbo: ^2.11.20
  typescript: 7.1.2
  vitest: ^5.1.2
  ws: ^8.23.4
  xstate: ^5.20.0
  # The ends of that range, for tools/lab/test/xstate.system.test.ts.
  xstate-newest: npm:xstate@^5.33.5
  xstate-oldest: npm:xstate@5.20.0
  zod: ^4.7.4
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
