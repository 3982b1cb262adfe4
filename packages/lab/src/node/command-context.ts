/** What the `lab` and `step` commands share. */
import type { ReadStream, WriteStream } from 'node:tty';
import { ClusterError } from '@cluster/core';
import { printable } from '@cluster/core/support';
import { Option } from 'commander';
import { type Breakpoint, parseBreakpoint } from '../breakpoint.ts';

/** Where a command writes. */
export interface CommandContext {
  readonly out: (text: string) => void;
  /** Standard error, for warnings and failures. */
  readonly err: (text: string) => void;
  /** Null unless both standard input and output are terminals. */
  readonly terminal: { readonly input: ReadStream; readonly output: WriteStream } | null;
  readonly colour: boolean;
}

export function warn({ err }: CommandContext, notices: readonly string[]): void {
  for (const notice of notices) err(`Warning: ${printable(notice)}\n`);
}

/** @param problem without a full stop. */
export const usageError = (problem: string): ClusterError =>
  new ClusterError({
    code: 'CLI_USAGE',
    fault: 'caller',
    message: `${problem}.`,
    advice: 'Run the command with `--help` for its usage.',
  });

export const breakOption = (): Option =>
  new Option(
    '--break <conditions>',
    'a breakpoint, e.g. "state=leader" or "node=n2 event=ELECTION_DUE"; repeatable',
  ).argParser((text, earlier?: readonly Breakpoint[]) => [...(earlier ?? []), parseBreakpoint(text)]);
