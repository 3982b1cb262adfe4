/** The IPC requests to a process of our members. */
import type { MemberState } from '@cluster/swim';
import type { SwimConfigInput } from '@cluster/swim';

export interface MemberOrder {
  readonly config: SwimConfigInput;
  readonly seeds: readonly string[];
}

export interface MemberView {
  readonly states: Readonly<Record<string, MemberState>>;
  readonly incarnation: number;
  readonly keys: readonly string[];
}

export interface QueryOrder {
  readonly name: string;
  readonly query: string;
  readonly payload: string;
  readonly timeoutMs: number;
}
