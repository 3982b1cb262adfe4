/** The units of a night run: stages run one after the other, and each consists of tasks. */

/** One command of this program. */
export interface Task {
  /** Unique. It also names the log. */
  readonly name: string;
  /** Its recorded time, or the least that is useful if it stops by itself. It is planned only if that fits. */
  readonly seconds: number;
  /** @param seconds its share, to which it fits its work if it can. */
  readonly args: (seconds: number) => readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** The command that repeats just one of the failures in its output. */
  readonly repeat?: (failure: string) => string;
  /** For a failure that the load of another task may have caused: the arguments that replay it. */
  readonly replay?: (failure: string) => readonly string[] | undefined;
}

export interface Stage {
  readonly name: string;
  /** Whether it shares the first hour or the time beyond it. `again` is beyond it too, and continues a stage of the first hour. */
  readonly period: 'first' | 'beyond' | 'again';
  /** Relative to the other stages of its period. */
  readonly weight: number;
  /** One task at a time: real processes have real timeouts, which CPU contention would trigger. */
  readonly alone: boolean;
  /** No task counts as hanging before this time. Default: three minutes. */
  readonly hangSecondsMin?: number;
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
