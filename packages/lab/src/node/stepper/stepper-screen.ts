/** The interactive stepper without its terminal: keys in, lines out. */
import type { TraceStep } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import { type Breakpoint, formatBreakpoint, hitsBreakpoint, parseBreakpoint } from '../../breakpoint.ts';
import type { Key } from './keys.ts';
import { neverHit } from './never-hit.ts';
import { type Palette, renderHappening, renderStep, renderStory } from './render.ts';
import { passes, type StepFilter, type TraceCursor } from './trace-cursor.ts';
import { wrap } from './wrap.ts';

type Prompt = 'breakpoint' | 'goto' | 'filter' | 'search' | 'searchBack';

export interface Screen {
  readonly lines: readonly string[];
  /** The last line: a prompt, a message or the keys. */
  readonly footer: string;
}

const help =
  '→ ← step  ] [ ten  B breakpoint  > < run to it  g goto  c cause  e effect  / ? N search  f filter  j/k scroll  q quit';
const prompts: Readonly<Record<Prompt, string>> = {
  breakpoint: 'breakpoint (e.g. node=n1 state=leader; empty clears all): ',
  goto: 'go to seq: ',
  filter: 'filter (node, node/core or machine; empty = all): ',
  search: 'search: ',
  searchBack: 'search back: ',
};

const asIs = (text: string): string => text;
const plain: Palette = { bold: asIs, dim: asIs, green: asIs, yellow: asIs, cyan: asIs };

export class StepperScreen {
  readonly #cursor: TraceCursor;
  readonly #palette: Palette;
  #filter: (step: TraceStep) => boolean;
  #filterText: string;
  #breakpoints: readonly Breakpoint[];
  #index: number;
  #scroll = 0;
  #prompt: Prompt | null = null;
  #typed = '';
  #message = '';
  /** Unlike the message in the footer, they are wrapped. */
  #notices: readonly string[];
  #needle = '';
  #direction: 1 | -1 = 1;
  #quit = false;

  constructor(
    cursor: TraceCursor,
    palette: Palette,
    start: {
      readonly index: number;
      readonly filter: StepFilter;
      readonly breakpoints?: readonly Breakpoint[];
      /** Shown above the first step. */
      readonly notices?: readonly string[];
    },
  ) {
    this.#cursor = cursor;
    this.#palette = palette;
    this.#filter = (step) => passes(start.filter, step);
    this.#filterText = Object.values(start.filter).join(' ');
    this.#index = start.index;
    this.#breakpoints = start.breakpoints ?? [];
    this.#notices = start.notices ?? [];
  }

  get quit(): boolean {
    return this.#quit;
  }

  get index(): number {
    return this.#index;
  }

  press(key: Key): void {
    this.#message = '';
    this.#notices = [];
    if (key.type === 'named' && key.name === 'interrupt') this.#quit = true;
    else if (this.#prompt !== null) this.#edit(this.#prompt, key);
    else this.#command(key.type === 'named' ? key.name : key.character);
  }

  /** What fits the terminal. */
  render(rows: number, columns = Infinity): Screen {
    const visible = Math.max(1, rows - 1);
    const view = this.#cursor.view(this.#index);
    const lines = [
      ...this.#notices.map((notice) => this.#palette.yellow(notice)),
      ...this.#violationLines(view.seq),
      ...renderStep(view, this.#position(), this.#palette),
    ].flatMap((line) => wrap(line, columns));
    this.#scroll = Math.max(0, Math.min(this.#scroll, lines.length - visible));
    const shown = lines.slice(this.#scroll, this.#scroll + visible);
    if (this.#scroll + visible < lines.length) {
      shown[visible - 1] = this.#palette.dim(`… ${lines.length - this.#scroll - visible + 1} more lines: j`);
    }
    const footer = this.#prompt !== null ? prompts[this.#prompt] + this.#typed : this.#message || help;
    return { lines: shown, footer };
  }

  /** The violated invariant is shown above every step, and its explanation above the step that violated it. */
  #violationLines(seq: number): string[] {
    const { broke } = this.#cursor.header;
    if (broke === undefined) return [];
    const { bold, yellow, dim } = this.#palette;
    const where = seq === broke.seq ? 'here' : `seq ${broke.seq}, press b`;
    return [
      `${bold(yellow(`${broke.invariant}: ${broke.says}`))}${dim(`  (${where})`)}`,
      ...(seq === broke.seq ? renderStory(this.#cursor.story()) : []),
      '',
    ];
  }

  #position(): string {
    const filter = this.#filterText === '' ? '' : ` (only ${this.#filterText})`;
    return `${this.#cursor.positionOf(this.#index)}${filter}`;
  }

  #command(key: string): void {
    switch (key) {
      case 'right':
      case 'n':
      case ' ':
        return this.#move(1, 1);
      case 'left':
      case 'p':
        return this.#move(-1, 1);
      case ']':
      case 'pageDown':
        return this.#move(1, 10);
      case '[':
      case 'pageUp':
        return this.#move(-1, 10);
      case 'home':
        return this.#move(-1, Infinity);
      case 'end':
        return this.#move(1, Infinity);
      case 'down':
      case 'j':
        this.#scroll++;
        return;
      case 'up':
      case 'k':
        this.#scroll--;
        return;
      case 'c':
        return this.#jump(
          this.#cursor.causeOf(this.#index),
          'This input is external, or its cause is not in the trace.',
        );
      case 'e':
        return this.#jump(
          this.#cursor.consequencesOf(this.#index)[0] ?? -1,
          'This step caused no recorded step.',
        );
      case 'B':
        return this.#openPrompt('breakpoint');
      case '>':
        return this.#runToBreakpoint(1);
      case '<':
        return this.#runToBreakpoint(-1);
      case 'g':
        return this.#openPrompt('goto');
      case 'f':
        return this.#openPrompt('filter');
      case '/':
        return this.#openPrompt('search');
      case '?':
        return this.#openPrompt('searchBack');
      case 'N':
        return this.#search();
      case 'b':
        return this.#jump(
          this.#cursor.indexOf(this.#cursor.header.broke?.seq ?? Infinity),
          'This trace has no invariant violation.',
        );
      case 'q':
        this.#quit = true;
        return;
      default:
        return;
    }
  }

  #move(direction: 1 | -1, count: number): void {
    let moved = 0;
    for (; moved < count; moved++) {
      const next = this.#cursor.next(this.#index, direction, this.#filter);
      if (next === -1) break;
      this.#show(next);
    }
    if (moved === 0) this.#message = direction === 1 ? 'This is the last step.' : 'This is the first step.';
  }

  /** Jumps may leave the filter: cause and effect cross nodes. */
  #jump(index: number, otherwise: string): void {
    if (index === -1) this.#message = otherwise;
    else this.#show(index);
  }

  #show(index: number): void {
    this.#index = index;
    this.#scroll = 0;
  }

  #openPrompt(prompt: Prompt): void {
    this.#prompt = prompt;
    this.#typed = '';
  }

  #edit(prompt: Prompt, key: Key): void {
    if (key.type === 'character') this.#typed += key.character;
    else if (key.name === 'backspace') this.#typed = this.#typed.slice(0, -1);
    else if (key.name === 'escape') this.#prompt = null;
    else if (key.name === 'enter') {
      this.#prompt = null;
      this.#submitPrompt(prompt, this.#typed.trim());
    }
  }

  #submitPrompt(prompt: Prompt, text: string): void {
    switch (prompt) {
      case 'breakpoint':
        return this.#setBreakpoint(text);
      case 'goto':
        return this.#jump(
          /^\d+$/.test(text) ? this.#cursor.indexOf(Number(text)) : -1,
          `No step has seq ${text} or higher.`,
        );
      case 'search':
      case 'searchBack':
        this.#needle = text === '' ? this.#needle : text.toLowerCase();
        this.#direction = prompt === 'search' ? 1 : -1;
        return this.#search();
      case 'filter':
        return this.#applyFilter(text);
    }
  }

  #setBreakpoint(text: string): void {
    try {
      this.#breakpoints = text === '' ? [] : [...this.#breakpoints, parseBreakpoint(text)];
      this.#message = `Breakpoints: ${this.#breakpoints.map(formatBreakpoint).join('; ') || 'none'}`;
      this.#notices = neverHit(this.#breakpoints.slice(-1), [this.#cursor]);
    } catch (error) {
      this.#message = describeError(error);
    }
  }

  #runToBreakpoint(direction: 1 | -1): void {
    if (this.#breakpoints.length === 0) return this.#openPrompt('breakpoint');
    const hits = (step: TraceStep): boolean => this.#breakpoints.some((one) => hitsBreakpoint(one, step));
    const missed = `No ${direction === 1 ? 'later' : 'earlier'} step hits a breakpoint.`;
    this.#jump(this.#cursor.next(this.#index, direction, hits), missed);
  }

  #search(): void {
    if (this.#needle === '') return;
    // Searches what the step did, and not the state after it, which most steps leave unchanged.
    const shows = (index: number): boolean => {
      const step = this.#cursor.step(index);
      if (step === undefined || !this.#filter(step)) return false;
      const lines = renderHappening(this.#cursor.view(index), '', plain);
      return lines.join('\n').toLowerCase().includes(this.#needle);
    };
    let at = this.#index + this.#direction;
    while (at >= 0 && at < this.#cursor.length && !shows(at)) at += this.#direction;
    const where = this.#direction === 1 ? 'later' : 'earlier';
    this.#jump(at >= 0 && at < this.#cursor.length ? at : -1, `No ${where} step matches “${this.#needle}”.`);
  }

  #applyFilter(text: string): void {
    const [node, core] = text.split('/');
    const choices: readonly StepFilter[] = [
      { node: text },
      ...(node !== undefined && core !== undefined ? [{ node, core }] : []),
      { core: text },
      { machine: text },
    ];
    const matches = (filter: StepFilter) => (step: TraceStep) => passes(filter, step);
    const fitting =
      text === '' ? {} : choices.find((filter) => this.#cursor.next(-1, 1, matches(filter)) !== -1);
    if (fitting === undefined) {
      this.#message = `No step has a node, core or machine ${text}.`;
      return;
    }
    this.#filter = matches(fitting);
    this.#filterText = text;
    const here = this.#cursor.step(this.#index);
    if (here && this.#filter(here)) return;
    const after = this.#cursor.next(this.#index, 1, this.#filter);
    this.#show(after === -1 ? this.#cursor.next(this.#index, -1, this.#filter) : after);
  }
}
