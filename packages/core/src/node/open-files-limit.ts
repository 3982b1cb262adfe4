/** The limit of open files of this process. Only Linux reports it, and an operator can change it while the process runs. */
import { closeSync, openSync, readSync } from 'node:fs';

const path = '/proc/self/limits';

/** Reading the limit needs a file descriptor, and errors name it when there is none. */
let kept: { readonly descriptor: number; readonly users: Set<object> } | null = null;

/** @returns Infinity if there is no limit, and null if it cannot be read. */
export function openFilesLimit(): number | null {
  const release = keepOpenFilesLimitReadable();
  try {
    if (kept === null) return null;
    const bytes = Buffer.alloc(4096);
    const text = bytes.toString('latin1', 0, readSync(kept.descriptor, bytes, 0, bytes.length, 0));
    return Number(/^Max open files +(\d+)/m.exec(text)?.[1] ?? Infinity);
  } catch {
    return null;
  } finally {
    release();
  }
}

/** Lets {@link openFilesLimit} succeed without a free descriptor. @returns a function that ends this. It is idempotent. */
export function keepOpenFilesLimitReadable(): () => void {
  try {
    kept ??= { descriptor: openSync(path, 'r'), users: new Set() };
  } catch {
    return () => undefined;
  }
  const [own, user] = [kept, {}];
  own.users.add(user);
  return () => {
    if (!own.users.delete(user) || own.users.size > 0) return;
    kept = null;
    closeSync(own.descriptor);
  };
}

/** Which limit was reached, as a clause. @param code `ENFILE` for that of the system. */
export function describeOpenFilesLimit(code: 'EMFILE' | 'ENFILE'): string {
  if (code === 'ENFILE') return 'the system has reached its limit of open files (fs.file-max)';
  const limit = openFilesLimit() ?? Infinity;
  return `the process has reached its limit of ${limit === Infinity ? '' : `${limit} `}open files`;
}
