import { describe, expect, it } from 'vitest';
import { traceOf } from '../src/node/stepper/read-trace.ts';
import { decodeTrace, encodeTrace } from '@cluster/core';
import { makePalette } from '../src/node/stepper/palette.ts';
import { readKeys } from '../src/node/stepper/keys.ts';
import { StepperScreen } from '../src/node/stepper/stepper-screen.ts';
import { clip } from '../src/node/stepper/terminal.ts';
import { wrap } from '../src/node/stepper/wrap.ts';
import { toyTrace } from './testing.ts';

const screen = (): { press: (keys: string) => string; of: StepperScreen; all: () => string } => {
  const of = new StepperScreen(traceOf(toyTrace()), makePalette(false), {
    index: 0,
    filter: {},
  });
  const all = (): string => of.render(200).lines.join('\n');
  return {
    of,
    all,
    /** Presses keys, and returns the heading and the footer. */
    press: (keys) => {
      for (const key of readKeys(keys)) of.press(key);
      const { lines, footer } = of.render(200);
      return `${lines[0]} | ${footer}`;
    },
  };
};

describe('the interactive stepper', () => {
  it('moves forward and back, by one and by ten, to both ends and not beyond', () => {
    const { of, press } = screen();
    expect(press('n \u001b[C')).toContain('step 4 of');
    expect(press('p\u001b[D')).toContain('step 2 of');
    expect(press(']')).toContain('step 12 of');
    expect(press('[')).toContain('step 2 of');
    expect(press('\u001b[Hp')).toMatch(/step 1 of .* This is the first step\./);
    expect(press('\u001b[Fn')).toMatch(/ This is the last step\./);
    expect(of.index).toBe(traceOf(toyTrace()).length - 1);
  });

  it('says that a new breakpoint is never hit, and suggests the nearest state', () => {
    const { press, all } = screen();
    press('Bstate=drak\r');
    expect(all()).toContain('is never hit. The run has no state "drak"; did you mean "dark"?');
    press('Bstate=dark\r');
    expect(all()).not.toContain('never hit');
  });

  it('shows the same after moving forward and back', () => {
    const { all, press } = screen();
    press('nnnn');
    const before = all();
    press(']]][[[nnppnp');
    press('g5\r');
    expect(all()).toBe(before);
  });

  it('jumps to a number, a cause and an effect, and says when there is none', () => {
    const { press } = screen();
    expect(press('c')).toContain('This input is external');
    expect(press('g3\r')).toContain('step 3 of');
    expect(press('e')).toMatch(/step 4 of .*n2\/lamp:0/);
    expect(press('c')).toMatch(/step 3 of .*n1\/lamp:0/);
    expect(press('g999\r')).toContain('No step has seq 999 or higher.');
    expect(press('gx\r')).toContain('No step has seq x or higher.');
  });

  it('visits only the steps that match a node, core or machine filter', () => {
    const { press } = screen();
    expect(press('fn2\r')).toMatch(/\(only n2\).*n2\/lamp:0/);
    expect(press('n')).toContain('n2/lamp:0');
    expect(press('ftoy.moth\r')).toContain('(only toy.moth)');
    expect(press('fnobody\r')).toContain('No step has a node, core or machine nobody.');
    expect(press('f\r')).not.toContain('(only');
    expect(press('fn1/lamp:0\r')).toContain('n1/lamp:0');
  });

  it('searches forward, repeats the search, and reports when no match is left', () => {
    const { press } = screen();
    expect(press('/go_away\r')).toContain('n1/lamp:0');
    expect(press('N')).toContain('No later step matches “go_away”.');
  });

  it('finds what the screen shows, and searches backward', () => {
    const { of, press } = screen();
    // As the screen shows it, which differs from the file.
    expect(press('/payload: <3 bytes 0102ff>\r')).toMatch(/step 3 of .*n1\/lamp:0/);
    press('\u001b[F');
    expect(press('?blinks = 1\r')).toMatch(/n2\/lamp:0/);
    const last = of.index;
    expect(press('N')).toMatch(/n1\/lamp:0|n2\/lamp:0/);
    expect(of.index).toBeLessThan(last);
    expect(press('?no such thing\r')).toContain('No earlier step matches “no such thing”.');
  });

  it('wraps lines that exceed the terminal width, and loses nothing', () => {
    const { of } = screen();
    const words = (lines: readonly string[]): string => lines.join(' ').replaceAll(/\s+/g, ' ');
    const [wide, narrow] = [of.render(200).lines, of.render(200, 30).lines];
    expect(Math.max(...narrow.map((line) => line.length))).toBeLessThanOrEqual(30);
    expect(narrow.length).toBeGreaterThan(wide.length);
    expect(words(narrow)).toBe(words(wide));
  });

  it('shows the violated invariant at the top, and jumps to it', () => {
    const { header, records } = decodeTrace(toyTrace());
    const broke = { invariant: 'one lamp is lit', says: 'n1 and n2 are', nodes: ['n1', 'n2'], seq: 4, t: 5 };
    const of = new StepperScreen(
      traceOf(encodeTrace([{ ...header, broke }, ...records])),
      makePalette(false),
      {
        index: 0,
        filter: {},
      },
    );
    expect(of.render(50).lines[0]).toBe('one lamp is lit: n1 and n2 are  (seq 4, press b)');
    of.press({ type: 'character', character: 'b' });
    expect(of.render(50).lines.slice(0, 3).join('')).toMatch(/\(here\).*step 4 of/);
  });

  it('edits the input, and discards it on Escape', () => {
    const { press } = screen();
    expect(press('g12')).toContain('go to seq: 12');
    expect(press('\u007f\u007f3')).toContain('go to seq: 3');
    expect(press('\u001b')).toContain('step 1 of');
    expect(press('g3\r')).toContain('step 3 of');
  });

  it('scrolls what does not fit, and keeps to the height of the terminal', () => {
    const { of, press } = screen();
    const short = of.render(6);
    expect(short.lines).toHaveLength(5);
    expect(short.lines.at(-1)).toContain('more lines: j');
    press('n');
    for (let i = 0; i < 100; i++) of.press({ type: 'character', character: 'j' });
    expect(of.render(6).lines.at(-1)).toContain('toy.moth');
    press('p');
    expect(of.render(6).lines[0]).toContain('step 1 of');
  });

  it('exits on q and on Ctrl-C, also at a prompt', () => {
    const [asked, quit] = [screen(), screen()];
    asked.press('/q');
    expect(asked.of.quit).toBe(false);
    asked.press('\u0003');
    quit.press('q');
    expect([asked.of.quit, quit.of.quit]).toEqual([true, true]);
  });
});

describe('the keyboard', () => {
  it('names escape sequences, also several at a time, and ignores unknown ones', () => {
    const names = readKeys('\u001b[C\u001b[5~a\u001b[15~\u001b[1;5Cb\u001bOA\u001b').map((key) =>
      key.type === 'named' ? key.name : key.character,
    );
    expect(names).toEqual(['right', 'pageUp', 'a', 'b', 'up', 'escape']);
  });
});

it('a line is truncated to the terminal width, not counting colour codes', () => {
  expect(clip('abcdef', 4)).toBe('abcd');
  expect(clip('\u001b[1mabc\u001b[22mdef', 4)).toBe('\u001b[1mabc\u001b[22md');
});

it('a wrapped line keeps its colour', () => {
  expect(wrap('\u001b[33mone two three four five six seven\u001b[39m end', 24)).toEqual([
    '\u001b[33mone two three four five\u001b[0m',
    '           \u001b[33msix seven\u001b[39m end',
  ]);
});

it('the screen keeps its own colours, and escapes the control characters of a name', () => {
  expect(clip('\u001b[1m\u001b[2Jn1\u001b[22m', 500)).toBe('\u001b[1m\\u001b[2Jn1\u001b[22m');
});

it('runs to a breakpoint, forward and back', () => {
  const cursor = traceOf(toyTrace());
  const screen = new StepperScreen(cursor, makePalette(false), { index: 0, filter: {} });
  const press = (keys: string): number | undefined => {
    for (const key of readKeys(keys)) screen.press(key);
    return cursor.step(screen.index)?.seq;
  };
  press('Bcolour=red\r');
  expect(screen.render(40).footer).toContain('"colour" is not one of');
  expect(press('Bnode=n1 state=lit\r>')).toBe(3);
  expect(press('<')).toBe(3);
  expect(screen.render(40).footer).toBe('No earlier step hits a breakpoint.');
  expect(press('nn<')).toBe(3);
});
