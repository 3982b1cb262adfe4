/** Detects a lack of file descriptors, on any thread. SQLite does not tell why it cannot open a file. */
import { closeSync, openSync } from 'node:fs';
import { devNull } from 'node:os';
import { describeError } from '@cluster/core/thread/support';

/** By the time of the probe, the failed work has closed what it had opened, and other threads may have freed more. */
const probedCount = 16;

/** The code of the system call in a failure, which may have crossed threads as text; null for any other failure. */
export function shortageCodeIn(text: string): 'EMFILE' | 'ENFILE' | null {
  if (/\bENFILE\b/.test(text)) return 'ENFILE';
  return /\bEMFILE\b/.test(text) ? 'EMFILE' : null;
}

/** @throws Error `EMFILE` or `ENFILE`, unless so many descriptors are free */
export function checkFreeDescriptors(count: number): void {
  const opened: number[] = [];
  try {
    // Never a file of the database: see `main-descriptor.ts`.
    while (opened.length < count) opened.push(openSync(devNull, 'r'));
  } catch (error) {
    const code = shortageCodeIn(describeError(error));
    if (code !== null) throw new Error(`too few file descriptors are free (${code})`, { cause: error });
  } finally {
    for (const descriptor of opened) closeSync(descriptor);
  }
}

/** As `describeError`. If a file could not be opened while descriptors are short, it adds that cause. */
export function describeFailure(error: unknown): string {
  const text = describeError(error);
  // Node reports some files that a new thread cannot open as missing.
  const isOpening = /unable to open database|cannot find (?:module|package)|too many open files/i.test(text);
  if (!isOpening || shortageCodeIn(text) !== null) return text;
  try {
    checkFreeDescriptors(probedCount);
    return text;
  } catch (shortage) {
    return `${text}, because ${describeError(shortage)}`;
  }
}
