/** The baseline of a mutation run. A file runs without a mutant only when a mutant first needs it, because most mutants die in the first few. */
import { relative } from 'node:path';
import type { BehaviourTest } from './behaviour-tests.ts';
import type { MutationWorker } from './mutation-worker.ts';

/** A test file's results without a mutant. */
export interface Witness {
  readonly durationMs: number;
  readonly machines: ReadonlySet<string>;
}

/** The only limit for the tests of a world, which sweep many seeds. */
export const baselineTimeoutMs = 120_000;

export class Witnesses {
  readonly #known = new Map<string, Promise<Witness | null>>();
  readonly #root: string;
  readonly #slowFileMs: number;
  readonly #print: (line: string) => void;

  constructor(root: string, slowFileMs: number, print: (line: string) => void) {
    this.#root = root;
    this.#slowFileMs = slowFileMs;
    this.#print = print;
  }

  /** @returns null for a file that is too slow. @throws Error when the file fails. */
  of(test: BehaviourTest, worker: MutationWorker): Promise<Witness | null> {
    const witness = this.#known.get(test.file) ?? this.#measure(test, worker);
    this.#known.set(test.file, witness);
    return witness;
  }

  async #measure({ file, isWorld }: BehaviourTest, worker: MutationWorker): Promise<Witness | null> {
    const name = relative(this.#root, file);
    const limitMs = isWorld ? baselineTimeoutMs : this.#slowFileMs;
    // The first run also transforms the modules, so a slow one is measured again.
    for (let runs = 0; runs < 2; runs++) {
      const reply = await worker.run({ file, mutant: null }, baselineTimeoutMs);
      if (reply === 'timeout') break;
      if (!reply.ok) throw new Error(`${name} fails without any mutant; fix it first: ${reply.failure}`);
      if (reply.durationMs <= limitMs)
        return { durationMs: reply.durationMs, machines: new Set(reply.machines) };
    }
    this.#print(`left out, too slow: ${name}`);
    return null;
  }
}
