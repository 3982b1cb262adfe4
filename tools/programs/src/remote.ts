import type { Call, Reply } from './child.ts';
import type { Child } from './supervisor.ts';

/** Calls the methods that a child process serves with `serveParent()` or `runNode()`. `Out` are its one-way messages. */
export class Remote<Out extends { readonly kind: string } = never> {
  readonly name: string;
  readonly child: Child<Call, Reply | Out>;
  readonly #waiting = new Map<number, { resolve(value: unknown): void; reject(error: Error): void }>();
  #calls = 0;
  #dead: Error | null = null;

  constructor(child: Child<Call, Reply | NoInfer<Out>>, onMessage?: (message: Out) => void) {
    this.name = child.name;
    this.child = child;
    child.onMessage((message) => {
      if (message.kind === 'reply') this.#settle(message as Reply);
      else onMessage?.(message as Out);
    });
    void child.exited.then((description) => this.#died(new Error(description)));
  }

  /** Waits for a program that is still starting. Rejects if the method throws, or if the process exits. */
  call<T>(method: string, argument: unknown = null): Promise<T> {
    if (this.#dead !== null) return Promise.reject(this.#dead);
    const id = ++this.#calls;
    return new Promise<T>((resolve, reject) => {
      this.#waiting.set(id, { resolve, reject });
      this.child.send({ kind: 'call', id, method, argument });
    });
  }

  get pid(): number {
    return this.child.pid;
  }

  /** Suspends or resumes the process. */
  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.child.kill(signal);
  }

  /** Resolves when the process has exited. */
  async kill(signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
    await this.child.stop(signal);
  }

  #died(error: Error): void {
    this.#dead = error;
    for (const waiting of this.#waiting.values()) waiting.reject(error);
    this.#waiting.clear();
  }

  #settle({ id, value, error }: Reply): void {
    const waiting = this.#waiting.get(id);
    this.#waiting.delete(id);
    if (error === undefined) waiting?.resolve(value);
    else waiting?.reject(new Error(`${this.name}: ${error}`));
  }
}
