/**
 * A machine as SCXML, the W3C's format for statecharts. SCXML has no names for guards, delays and actions. So a guard is a
 * condition, and a delay an expression, over data of that name, which the host must provide. An action is a log entry with its name,
 * which every engine can run.
 */
import { actionNames, guardName } from '@cluster/core/support';
import type { AnyStateMachine, AnyStateNode, AnyTransitionDefinition } from 'xstate';
import { escapeXml } from './xml.ts';

export function scxmlOf(machine: AnyStateMachine): string {
  const { root } = machine;
  const names = [...dataOf(root)].toSorted();
  return [
    '<?xml version="1.0" encoding="UTF-8"?>',
    `<scxml xmlns="http://www.w3.org/2005/07/scxml" version="1.0" datamodel="ecmascript"${attributes({
      name: machine.id,
      initial: idOf(root),
    })}>`,
    ...(names.length === 0
      ? []
      : ['  <datamodel>', ...names.map((name) => `    <data id="${escapeXml(name)}"/>`), '  </datamodel>']),
    // An event that the whole machine takes needs a state around all others.
    ...stateOf(root, '  '),
    '</scxml>',
    '',
  ].join('\n');
}

/** Unique in the document: the path of the state. */
const idOf = ({ path, machine }: AnyStateNode): string =>
  path.length === 0 ? `${machine.id}.machine` : path.join('.').replaceAll(/[^\w.-]/g, '_');

function stateOf(node: AnyStateNode, indent: string): string[] {
  const tag = node.type === 'parallel' ? 'parallel' : node.type === 'final' ? 'final' : 'state';
  const initial = node.type === 'compound' ? initialOf(node).map(idOf).join(' ') : undefined;
  const timers = transitionsOf(node).filter(isTimer);
  const description = (node.description ?? '').replaceAll(/\s+/g, ' ').trim();
  const inner = [
    // Two hyphens would end the comment.
    ...(description === '' ? [] : [`<!-- ${description.replaceAll('--', '- -')} -->`]),
    ...block('onentry', [...actionNames(node.entry).map(log), ...timers.map(startTimer)]),
    ...block('onexit', [
      ...actionNames(node.exit).map(log),
      ...timers.map((timer) => `<cancel sendid="${escapeXml(timer.eventType)}"/>`),
    ]),
    ...transitionsOf(node).flatMap(transitionOf),
  ].map((line) => `${indent}  ${line}`);
  const children = Object.values<AnyStateNode>(node.states).flatMap((child) => stateOf(child, `${indent}  `));
  const opening = `${indent}<${tag}${attributes({ id: idOf(node), initial })}`;
  return inner.length + children.length === 0
    ? [`${opening}/>`]
    : [`${opening}>`, ...inner, ...children, `${indent}</${tag}>`];
}

function transitionOf(transition: AnyTransitionDefinition): string[] {
  const { source, guard, reenter, eventType } = transition;
  const targets = (transition.target ?? []).flatMap((target) => {
    if (target !== source || reenter) return [target];
    // In xstate, a self-transition does not exit the state; its children are re-entered.
    return source.type === 'compound' ? initialOf(source) : [];
  });
  const isInternal = !reenter && targets.length > 0 && targets.every((target) => isInside(target, source));
  const opening = `<transition${attributes({
    event:
      eventType === ''
        ? undefined
        : eventType.replace(/^xstate\.done\.state\..*$/, `done.state.${idOf(source)}`),
    cond: guard === undefined ? undefined : guardName(guard),
    target: targets.length === 0 ? undefined : targets.map(idOf).join(' '),
    type: isInternal ? 'internal' : undefined,
  })}`;
  const actions = actionNames(transition.actions);
  return actions.length === 0
    ? [`${opening}/>`]
    : [`${opening}>`, ...actions.map((name) => `  ${log(name)}`), '</transition>'];
}

const isInside = (node: AnyStateNode, parent: AnyStateNode): boolean =>
  node !== parent && parent.path.every((key, at) => node.path[at] === key);

const isTimer = ({ eventType }: AnyTransitionDefinition): boolean => eventType.startsWith('xstate.after.');

const delayOf = (timer: AnyTransitionDefinition): string =>
  String((timer as { readonly delay?: string | number }).delay);

function startTimer(timer: AnyTransitionDefinition): string {
  const delay = delayOf(timer);
  const { eventType } = timer;
  const isFixed = /^\d+$/.test(delay);
  return `<send${attributes({
    id: eventType,
    event: eventType,
    delay: isFixed ? `${delay}ms` : undefined,
    delayexpr: isFixed ? undefined : delay,
  })}/>`;
}

const log = (action: string): string => `<log label="action" expr="${escapeXml(`'${action}'`)}"/>`;

const block = (tag: string, lines: readonly string[]): string[] =>
  lines.length === 0 ? [] : [`<${tag}>`, ...new Set(lines.map((line) => `  ${line}`)), `</${tag}>`];

const initialOf = (node: AnyStateNode): readonly AnyStateNode[] =>
  node.type === 'compound' ? ((node.initial.target ?? []) as readonly AnyStateNode[]) : [];

const transitionsOf = (node: AnyStateNode): AnyTransitionDefinition[] => [
  ...[...node.transitions.values()].flat(),
  ...(node.always ?? []),
];

/** The names of all guards and named delays. */
function dataOf(node: AnyStateNode, names = new Set<string>()): Set<string> {
  for (const transition of transitionsOf(node)) {
    const guard = transition.guard === undefined ? '' : guardName(transition.guard);
    for (const [name] of guard.matchAll(/[\w$]+/g)) names.add(name);
    if (isTimer(transition) && !/^\d+$/.test(delayOf(transition))) names.add(delayOf(transition));
  }
  for (const child of Object.values<AnyStateNode>(node.states)) dataOf(child, names);
  return names;
}

const attributes = (given: Readonly<Record<string, string | undefined>>): string =>
  Object.entries(given)
    .flatMap(([name, value]) => (value === undefined ? [] : [` ${name}="${escapeXml(value)}"`]))
    .join('');
