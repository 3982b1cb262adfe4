/** The units of a night run: stages run one after the other, and each consists of tasks. */

/** One command of this program. */
export interface Task {
  /** Unique. It also names the log. */
  readonly name: string;
  /** @param seconds its share, to which it fits its work if it can. */
  readonly args: (seconds: number) => readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Relative to the other tasks of its stage. Default: 1. */
  readonly weight?: number;
  /** The command that repeats just one of the failures in its output. */
  readonly repeat?: (failure: string) => string;
}

export interface Stage {
  readonly name: string;
  /** Relative to the other stages. */
  readonly weight: number;
  /** One task at a time: real processes have real timeouts, which CPU contention would trigger. */
  readonly alone: boolean;
  /** Its commands fit their work to their share, so one that far exceeds it hangs. */
  readonly isSelfLimiting?: true;
  /** The smallest useful share. With less time left, the remaining tasks are omitted. */
  readonly secondsMin: number;
  /** @param seconds the share of the stage. */
  readonly tasks: (seconds: number) => readonly Task[];
  /** What the tasks leave out in order to fit into that share. */
  readonly omits?: (seconds: number) => readonly string[];
  /** Finds failures in the output. They count even if the command later runs out of time. */
  readonly failures: RegExp;
  /** Finds the lines that tell how far a command got. The last one is reported. */
  readonly progress?: RegExp;
  /** Matches the output of a command that tested nothing, because the machine lacks a program or a permission. */
  readonly skipped?: RegExp;
}
