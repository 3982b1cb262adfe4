/** The keys of the page and what they do. The help of the page lists them. */
import { runToBreakpoint } from './breakpoints.ts';
import { play } from './playback.ts';
import { seekListed } from './views/step-log.tsx';
import { isByStep, zoomBy } from './views/space-time.tsx';
import { crashNode, restartNode } from './views/node-actions.tsx';
import { switchTheme } from './views/toolbar.tsx';
import {
  follow,
  index,
  isFocused,
  isHelpOpen,
  run,
  seek,
  seekBreak,
  selectedMessage,
  selectedNode,
  shownNode,
  speed,
  speeds,
  timeMs,
} from './state.ts';

interface Key {
  readonly keys: readonly string[];
  readonly shown: string;
  readonly does: string;
  readonly act: (key: string) => void;
}

const log = (): NonNullable<typeof run.value>['log'] | undefined => run.value?.log;

function changeSpeed(by: 1 | -1): void {
  const at = speeds.findIndex((value) => value >= speed.value);
  speed.value = speeds[Math.max(0, Math.min(speeds.length - 1, at + by))] ?? speed.value;
}

/** Goes to the next or previous step of the shown node. */
function seekOnNode(direction: 1 | -1): void {
  const steps = log()?.steps ?? [];
  for (let at = index.value + direction; at >= 0 && at < steps.length; at += direction)
    if (steps[at]?.node === shownNode.value && log()?.groups.hides(steps[at]?.core ?? '') === false)
      return seek(at);
}

/** Selects the next message in flight; after the last one, none. */
function chooseMessage(): void {
  const nowMs = timeMs.value;
  const onTheirWay = [...(log()?.around(nowMs, nowMs) ?? [])].filter(
    ({ fates }) => !fates.some(({ fate, at }) => fate !== 'duplicated' && at <= nowMs),
  );
  const at = onTheirWay.findIndex(({ id }) => id === selectedMessage.value);
  selectedMessage.value = onTheirWay[at + 1]?.id ?? null;
}

export const keys: readonly Key[] = [
  { keys: [' '], shown: 'space', does: 'play or pause, or press the focused button', act: play },
  { keys: ['ArrowRight'], shown: '→', does: 'step', act: () => seekListed(1) },
  { keys: ['ArrowLeft'], shown: '←', does: 'step back', act: () => seekListed(-1) },
  { keys: ['ArrowDown'], shown: '↓', does: 'next step of this node', act: () => seekOnNode(1) },
  { keys: ['ArrowUp'], shown: '↑', does: 'previous step of this node', act: () => seekOnNode(-1) },
  { keys: ['>', '.'], shown: '>', does: 'run to the next breakpoint', act: () => runToBreakpoint(1) },
  { keys: ['<', ','], shown: '<', does: 'run back to a breakpoint', act: () => runToBreakpoint(-1) },
  { keys: ['Home'], shown: 'Home', does: 'first step', act: () => seek(-1) },
  { keys: ['End'], shown: 'End', does: 'last step', act: () => seek(Infinity) },
  { keys: ['c'], shown: 'c', does: 'go to the cause', act: () => follow('cause') },
  { keys: ['e'], shown: 'e', does: 'go to the first effect', act: () => follow('effect') },
  { keys: ['b'], shown: 'b', does: 'go to the invariant violation', act: seekBreak },
  {
    keys: ['h'],
    shown: 'h',
    does: 'list only the causal chain',
    act: () => (isFocused.value = !isFocused.value),
  },
  { keys: ['t'], shown: 't', does: 'even spacing or by time', act: () => (isByStep.value = !isByStep.value) },
  { keys: ['+', '='], shown: '+', does: 'faster', act: () => changeSpeed(1) },
  { keys: ['-'], shown: '−', does: 'slower', act: () => changeSpeed(-1) },
  { keys: [']'], shown: ']', does: 'zoom in', act: () => zoomBy(1.5) },
  { keys: ['['], shown: '[', does: 'zoom out', act: () => zoomBy(1 / 1.5) },
  {
    keys: ['1', '2', '3', '4', '5', '6', '7', '8', '9'],
    shown: '1–9',
    does: 'select a node',
    act: (key) => (selectedNode.value = log()?.nodes[Number(key) - 1] ?? null),
  },
  { keys: ['m'], shown: 'm', does: 'select the next message in flight', act: chooseMessage },
  {
    keys: ['k'],
    shown: 'k',
    does: 'crash this node, in a forked run',
    act: () => crashNode(shownNode.value),
  },
  { keys: ['r'], shown: 'r', does: 'restart this node', act: () => restartNode(shownNode.value) },
  {
    keys: ['/'],
    shown: '/',
    does: 'search',
    act: () => document.querySelector<HTMLElement>('#search')?.focus(),
  },
  {
    keys: ['o'],
    shown: 'o',
    does: 'open a trace',
    act: () => document.querySelector<HTMLElement>('#files')?.click(),
  },
  { keys: ['d'], shown: 'd', does: 'light or dark', act: switchTheme },
  { keys: ['?'], shown: '?', does: 'this help', act: () => (isHelpOpen.value = !isHelpOpen.value) },
  {
    keys: ['Escape'],
    shown: 'Esc',
    does: 'clear the selection',
    act: () => {
      isHelpOpen.value = false;
      selectedMessage.value = null;
      selectedNode.value = null;
    },
  },
];

/** Whether the key belongs to a field in which a person types. */
const isTyping = (target: EventTarget | null): boolean =>
  target instanceof HTMLElement && target.matches('input:not([type=range]), select, textarea');

export function listenToKeys(): void {
  addEventListener('keydown', (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    if (document.querySelector('dialog[open]') !== null) return;
    if (isTyping(event.target)) {
      if (event.key === 'Escape') (event.target as HTMLElement).blur();
      return;
    }
    if (event.key === ' ' && event.target instanceof Element && event.target.matches('button, summary'))
      return;
    const found = keys.find((binding) => binding.keys.includes(event.key));
    if (found === undefined) return;
    // Otherwise the focused slider would react to the key as well.
    event.preventDefault();
    found.act(event.key);
  });
}
