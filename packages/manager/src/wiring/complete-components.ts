/** Goes with its last caller. */
import type { NodeContext } from '../base/context.ts';
import type { Closers } from './closing.ts';
import type { Components } from './components.ts';

export type NodeComponents = Components;
export const completeContext = (given: NodeContext): NodeContext => given;
export const completeComponents = (given: Components): Components => given;
export const closersOf = (_components: Components): Closers => ({});
