/** How long each kind of state is kept. The ageing test compares these rows with the sources. */
import { type Page, tableOf } from './page.ts';

const blocks: readonly string[] = [
  'A cluster needs no periodic cleanup, even if node names, clients, keys and sessions are never reused. Three things need an operator:',
  `- **Certificates** expire, so [renew them](../guides/certificates.md#renew-a-certificate).
- **etcd**, if it is the control store, needs [automatic compaction](../../packages/leases/README.md#compact-etcd).
- **Revocations** stay until you call \`readmit\`. You can readmit a certificate once it has expired.`,
  '## The control store',
  'It holds at most 64 MiB. When it is full, no lock can be acquired and no key of `once()` can be claimed.',
  tableOf(
    ['records', 'retention'],
    [
      [
        'keys of `once()`',
        '`rememberMs` (1 h), plus up to two minutes. A key takes about 100 bytes, so the default allows about 150 keys per second',
      ],
      ['lock claims', 'until the lock is released, or the node lease has ended'],
      [
        'ended node leases',
        'the last 100, and up to nine more. A node that restarts under its name overwrites its record',
      ],
      ['completed failovers', 'the last 100'],
      ['transaction decisions', 'until every participant has applied the outcome'],
      ['session slots', 'always 1,024, once sessions are used'],
      [
        'recent changes of the control store',
        '10,000, in memory. A node that has missed more reads all records again',
      ],
      ['Raft log of the control store', 'compacted every 5,000 entries, down to the last 1,000'],
    ],
  ),
  '## Databases and Raft logs',
  tableOf(
    ['state', 'retention'],
    [
      [
        'Raft log of a database',
        'compacted after `raft.snapshotEntries` entries or `raft.snapshotBytes` bytes. Compaction keeps the last `raft.logTailEntries` entries, up to `raft.logTailBytes`',
      ],
      ['history of `watch()`', '`historyBytes` of `enableWatch()`: 64 MiB, or 4 MiB in an engine'],
      ['`logEntries()`', 'as far back as the Raft log reaches'],
      ['snapshots', 'the latest one, or [none](../guides/deploy.md#disk-space) with `sqlite()`'],
      ['saved traces', '[at most nine files](../guides/debug.md#saved-traces)'],
      ['write sessions', '`raft.sessionsMax` (4,096). Opening another closes the least recently used'],
      ['results of a write session', 'the last 256'],
      ['idempotency keys', '24 hours. Each new key removes up to 16 expired ones'],
      [
        'idempotency keys of an engine',
        'the same, in memory, within `idempotency` of `engineDatabase()`. With `keysMax` (1,000,000) unexpired keys, new ones are refused. Above `resultBytesMax` (64 MiB), the oldest results above 128 bytes are evicted: their retries fail, and are not applied',
      ],
    ],
  ),
  '## Memory and metrics',
  tableOf(
    ['state', 'retention'],
    [
      [
        'stateful sessions',
        '`sessions.idleMs` (1 h) after the last call, within `sessions.max` and `sessions.bytesMax`',
      ],
      [
        'members that died or left',
        '`swim.reapAfterMs` (24 h), or until they are removed. The last `swim.tombstonesMax` (256) addresses are still redialed',
      ],
      [
        'tombstones of removed nodes',
        'the last 256, for 30 days, or as long as the node is running or revoked. They are also stored in `tombstones.json`',
      ],
      [
        'voters and spares that have left',
        'with `voters.expect`, the last 256, until they return. They are also stored in `_cluster.left`',
      ],
      [
        'storage IDs from handshakes',
        'the latest of each node name, for the last 4,096 names that connected',
      ],
      ['deleted metadata keys', '`swim.metadata.tombstoneMs` (1 min)'],
      ['unreachable peers', 'until the table of `messaging.peersMax` (1,024) peers is full'],
      ['ended connections', '`messaging.pastSessionsMs` (1 h), at most `messaging.pastSessionsMax` (4,096)'],
      ['path metrics, labelled `peer`', 'the watched peers, and the last 16 others'],
      ['routing metrics, labelled `node`', 'the current endpoints'],
    ],
  ),
  'If you pass your own `Metrics`, implement its optional `remove`. Otherwise the first 1,024 peers keep their series, and later ones get none.',
];

export const retentionPage: Page = {
  file: 'retention.md',
  title: 'Retention periods',
  about: 'how long a cluster keeps each kind of state',
  text: blocks.join('\n\n'),
  entries: [],
};
