/** Gives each kind of message in a run a colour of its own, in the order in which the kinds are first drawn. */
import { run } from '../state.ts';
import { colour } from './canvas.tsx';

/** The number of `--kind-` variables in the style sheet. */
const paletteSize = 12;
/** Successive multiples of this angle stay far apart. */
const goldenAngle = 137.5;

/** A fork has the colours of the run that it came from. */
const kindsByRun = new WeakMap<object, Map<string, number>>();

function numberOf(about: string): number {
  let root = run.peek();
  while (root?.forked) root = root.forked.from;
  const kinds = (root && kindsByRun.get(root)) ?? new Map<string, number>();
  if (root !== null) kindsByRun.set(root, kinds);
  if (!kinds.has(about)) kinds.set(about, kinds.size);
  return kinds.get(about) as number;
}

/** Beyond the palette, hues avoid red and orange, which stand for lost messages and slow links. */
const generated = (number: number): string => `hsl(${60 + ((number * goldenAngle) % 260)} 45% 55%)`;

/** For a style. */
export function messagePaint(about: string): string {
  const number = numberOf(about);
  return number < paletteSize ? `var(--kind-${number})` : generated(number);
}

/** For a canvas. */
export function messageColour(about: string): string {
  const number = numberOf(about);
  return number < paletteSize ? colour(`--kind-${number}`) : generated(number);
}
