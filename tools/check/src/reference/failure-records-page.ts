/** The fields of a failure record, and the failures that are also logged. */
import { type Page, tableOf } from './page.ts';

const blocks: readonly string[] = [
  "A manager records each failure as a `FAILURE` step in its [trace](../guides/debug.md). It also records the errors of the application's calls, so searching the lab for an error code finds the call that received it. Raft, gossip, the transport, the balancer and path monitoring report their failures in their own steps instead.",
  '## Fields',
  tableOf(
    ['field', 'meaning'],
    [
      ['`what`', 'A constant phrase, such as `lock lost` or `call rejected`.'],
      ['`code`, `reason`', 'The error code, and why it happened.'],
      ['`nodeId`', 'The node that the failure is about, such as the one at which a rolling restart halted.'],
      ['`subject`', 'The lock, lease, slot or transaction, if there is one.'],
      ['`machine`, `call`', 'The machine whose transition failed, or the method that was rejected.'],
      [
        '`detail`',
        'An error message that may contain application data. A redacted trace has only its length.',
      ],
      [
        '`skipped`',
        'How many failures of this kind were not recorded before this one. At most 8 of a kind are recorded in 10 seconds.',
      ],
    ],
  ),
  '## Warnings',
  "These failures are also logged, at most once a minute, with the field `event: 'Failure'`:",
  tableOf(
    ['message', 'meaning'],
    [
      ['`join failed`', 'No seed responded, or the seeds refused this node.'],
      ['`node failed`', 'An essential component failed, and the manager has closed.'],
      ['`drain timed out`', 'A message handler did not finish within `messaging.drainTimeoutMs`.'],
      ['`stop timed out`', 'A component did not close within `stopTimeoutMs`.'],
      ['`lock lost`', 'Another node may hold the lock now. A leave or a stop does not log it.'],
      ['`node lease lost`', "Other nodes take over this node's sessions, locks and transactions."],
      [
        '`failover step timed out`',
        "A participant has not acknowledged a failed coordinator's commits for 30 seconds.",
      ],
      [
        '`rolling restart halted`',
        'The restart hook failed, a node did not return, or the cluster was not healthy enough.',
      ],
      ['`voter change failed`', 'Automatic voter changes have kept failing for 30 seconds.'],
    ],
  ),
];

export const failureRecordsPage: Page = {
  file: 'failure-records.md',
  title: 'Failure records',
  about: 'their fields, and the failures that are also logged',
  text: blocks.join('\n\n'),
  entries: [],
};
