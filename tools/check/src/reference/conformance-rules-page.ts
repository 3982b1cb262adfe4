/** The rules of `checkConformance()`. */
import { type Page, tableOf } from './page.ts';

const blocks: readonly string[] = [
  '[`checkConformance()`](../guides/conformance.md) names the rule that has failed in its error.',
  tableOf(
    ['rule', 'usual cause'],
    [
      ['`lifecycle`', 'Opening or closing throws or hangs, or the replicas share a file.'],
      ['`writes`', 'A write of the fixture fails, or `read` does not see the changes.'],
      [
        '`determinism`',
        '`apply` uses the clock or random numbers, or a command does not see the earlier ones of its batch.',
      ],
      [
        '`rollback`',
        'A rejected write keeps a part of its changes, or rolls back the other writes of its batch.',
      ],
      ['`exactly-once`', 'A result is modified after `apply` has returned it.'],
      [
        '`restart`',
        'The data and the applied index are not stored together, or a lock file is not released.',
      ],
      [
        '`applied-index`',
        'The index is stored in 32 bits, is not set by an install, or is lost after a flush.',
      ],
      ['`open-sessions`', 'A client session, its `owner` or its `lastIndex` is not stored.'],
      ['`session-results`', 'A client session keeps fewer than its last 256 results.'],
      ['`closed-sessions`', 'A session change of type `close` is ignored.'],
      [
        '`engine-metadata`',
        'An engine drops a change from `batch.complete()`, has metadata in its snapshot, or keeps it in an install.',
      ],
      [
        '`snapshot-contents`',
        'The snapshot or the install omits part of the state, or mistakes its `signal` for another parameter.',
      ],
      [
        '`snapshot-chunks`',
        '`install` expects the chunks that `take` produced, or decodes each chunk as text.',
      ],
      ['`snapshot-isolation`', 'The snapshot reads live data instead of a point-in-time view.'],
      ['`install-replaces`', 'The install merges the snapshot into the existing data.'],
      ['`install-sessions`', '`install` does not replace the stored client sessions with `meta.sessions`.'],
      [
        '`watch-changes`',
        'A result omits a change or has a wrong `before`, or `scan` skips rows or has other values.',
      ],
      [
        '`watch-history`',
        'The changes differ between replicas, or the history is not stored with the data and its snapshots.',
      ],
      [
        '`backup`, `recovery`',
        'The state depends on something outside the snapshot, or on consecutive log indexes.',
      ],
    ],
  ),
];

export const conformanceRulesPage: Page = {
  file: 'conformance-rules.md',
  title: 'Conformance rules',
  about: 'the rules of `checkConformance()`, and why each usually fails',
  text: blocks.join('\n\n'),
  entries: [],
};
