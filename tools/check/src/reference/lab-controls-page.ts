/** The controls of the lab, in the browser and in the terminal. */
import { type Page, tableOf } from './page.ts';

const blocks: readonly string[] = [
  '[Debug with traces and the lab](../guides/debug.md) explains how to record and open a trace.',
  '## Keys',
  tableOf(
    ['to', 'in the browser (`?` lists all keys)', 'in the terminal'],
    [
      ['step', '`→` `←`; space plays', '`→` `←`; `]` `[` by ten; `g` go to'],
      ['run to a breakpoint', '`>` `<`', '`>` `<`; `B` adds one'],
      ['follow causality', '`c` cause, `e` effect, `h` only the causal chain', '`c`, `e`'],
      ['search or filter', '`/`', '`/` `?` `N`; `f` node or machine'],
      ['go to the violation', '`b`', '`b`'],
      ['find who wrote a value', 'click the value, or an active state', ''],
      [
        'see why a transition was not taken',
        'click it: the missing event, or the false guard and its inputs',
        '',
      ],
      ['read a guard or action', '**Source** lists them, each with a link to its code', ''],
      [
        'fork a simulated run',
        'crash, pause or isolate a node, or click a message in flight to drop or delay it',
        '',
      ],
      ['share a simulated run', '**Copy link**', ''],
    ],
  ),
  '## Colours and marks',
  tableOf(
    ['on the page', 'meaning'],
    [
      ['a cyan band', 'The event loop of the process has stalled.'],
      ['orange; violet; red', 'Something is slow; a node is a candidate; there is a failure or packet loss.'],
      ['a hatched period', 'The buffer has wrapped, so you cannot step through this period.'],
      ['**Raft group**', 'This selects the group that the whole page shows.'],
    ],
  ),
  '## Search',
  'Press `/` to search. A step must match every term.',
  tableOf(
    ['search for', 'finds'],
    [
      ['`SWIM_KEY_MISMATCH`', 'steps with this error code, also one that a client of the SQL port received'],
      ['`14:02:31`, `2027-01-02T13:02:31`', 'the steps of this second, in local time or UTC'],
      ['`ping from n2`, `"election timeout"`', 'a message by its sender; an exact phrase'],
      ['`term=7 !heartbeat`', 'a field with a value that begins so, without the steps that contain a word'],
      ['`#5f0c9a1e77b2`', 'the steps of a lock, job or session; `cluster trace --hash NAME` prints its hash'],
    ],
  ),
  '## Breakpoints',
  'A step must meet all conditions of a [breakpoint](../guides/debug.md#breakpoints).',
  tableOf(
    ['condition', 'matches when'],
    [
      ['`state=leader`', 'a machine enters the state'],
      ['`transition=candidate->leader`', 'a machine takes the transition; `*` is any state'],
      ['`event=ELECTION_DUE`', 'a machine receives the event, or a core an input or message of that type'],
      ['`guard=NAME`', 'a transition with that guard is taken'],
      ['`node=n2`', 'the step is on that node; default: any'],
      ['`machine=swim.member/n3`', 'it is that machine ID, instance, or both; default: any'],
    ],
  ),
];

export const labControlsPage: Page = {
  file: 'lab-controls.md',
  title: 'Controls of the lab',
  about: 'its keys, colours, search terms and breakpoint conditions',
  text: blocks.join('\n\n'),
  entries: [],
};
