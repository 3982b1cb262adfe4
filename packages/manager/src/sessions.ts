/** @packageDocumentation The names of `@cluster/sessions`, for programs that import them from here, and what replaces nodes that serve sessions. */
export * from '@cluster/sessions';
export {
  type LeftBehind,
  NodeReplacement,
  type NodeReplacementOptions,
} from './sessions/node-replacement.ts';
