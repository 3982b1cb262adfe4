/** Reading applied commands from a log that predates this process. */
import { expect, it } from 'vitest';
import { AppliedLog } from '../src/applied-commands.ts';
import { votersOnly } from '../src/core/configuration.ts';
import type { Entry } from '../src/index.ts';
import { text, words } from './support/ledger.ts';

const entry = (index: number, command: string, sequence = 0, kind: Entry['kind'] = 'command'): Entry => ({
  index,
  term: 1,
  kind,
  session: sequence === 0 ? null : { clientId: 1, sequence },
  command: text(command),
});

it('omits duplicates from before the restart, and reports when the log starts after the requested index', () => {
  const entries = [
    entry(5, 'a', 1),
    entry(6, '', 0, 'barrier'),
    entry(7, 'a', 1),
    entry(8, 'b', 2),
    entry(9, 'c'),
    entry(10, 'd'),
    entry(11, 'not applied yet'),
  ];
  const applied = new AppliedLog(
    {
      log: {
        firstIndex: 5,
        lastIndex: 11,
        lastTerm: 1,
        bytes: 0,
        termAt: () => 1,
        entryAt: (index) => entries.find((one) => one.index === index),
      },
      appliedIndex: 10,
      recoveredIndex: 8,
      configuration: votersOnly(['a']),
      wasSkipped: (index) => index === 9,
    },
    3,
  );
  const { commands, nextIndex } = applied.read(5, 1000);
  expect(commands.map(({ index, command }) => `${index} ${words(command)}`)).toEqual(['5 a', '8 b', '10 d']);
  expect(nextIndex).toBe(11);
  // The second of the two is still a duplicate when the first is not in the requested range.
  expect(applied.read(7, 1000).commands[0]?.index).toBe(8);
  expect(() => applied.read(4, 1000)).toThrow(
    expect.objectContaining({ code: 'RAFT_CHANGES_GONE', retry: 'useless' }),
  );
});
