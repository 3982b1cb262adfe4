/**
 * Keeps the browser's address up to date. It replaces the current history entry, and only so often: Safari throws after 100 calls in
 * 30 s, and Chromium ignores them after 200 in 10 s.
 */

const writeEveryMs = 400;
/** A browser also lists each address among the visited pages. */
const playingWriteEveryMs = 3000;
const storageKey = 'cluster-lab-address';

export class AddressBar {
  readonly #current: () => string | null;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #writtenMs = -Infinity;

  /** @param current the address of what is shown, from `#` on; null leaves the address as it is. */
  constructor(current: () => string | null) {
    this.#current = current;
  }

  /** Writes the address, immediately or as soon as the limit allows. */
  update(isPlaying: boolean): void {
    clearTimeout(this.#timer);
    const dueMs = this.#writtenMs + (isPlaying ? playingWriteEveryMs : writeEveryMs);
    const waitMs = dueMs - performance.now();
    if (waitMs > 0) this.#timer = setTimeout(() => this.#write(), waitMs);
    else this.#write();
  }

  /** A reload loads the address from when it began. This passes any later or unwritten change to the new page. */
  keepForReload(): void {
    try {
      sessionStorage.setItem(storageKey, this.#current() ?? location.hash);
    } catch {
      // A browser may deny storage to a page that was opened from a file.
    }
  }

  #write(): void {
    const address = this.#current();
    if (address === null || address === location.hash) return;
    this.#writtenMs = performance.now();
    history.replaceState(null, '', address);
  }
}

/** The address with which the page starts, from `#` on. */
export function firstAddress(): string {
  try {
    const hash = sessionStorage.getItem(storageKey);
    sessionStorage.removeItem(storageKey);
    const [navigation] = performance.getEntriesByType('navigation') as PerformanceNavigationTiming[];
    if (navigation?.type === 'reload' && hash) history.replaceState(null, '', hash);
  } catch {
    // As above.
  }
  return location.hash;
}
