/** Inputs and effects of the metadata core. */
import type { Address } from '@cluster/core';
import type { MemberEventType } from '../member.ts';
import type { KeyChange } from './owner-map.ts';
import type { MetadataMessage } from './messages.ts';

/** An input of the core, as data. */
export type MetadataInput =
  /** `epoch`: the incarnation with which this member started. */
  | { readonly type: 'START'; readonly epoch: number }
  /** A membership event. `speaks`: whether the member exchanges metadata. */
  | {
      readonly type: 'MEMBER';
      readonly notice: MemberEventType;
      readonly name: string;
      readonly address: Address;
      readonly speaks: boolean;
    }
  /** `value` null: deletes. */
  | { readonly type: 'WRITE'; readonly key: string; readonly value: Uint8Array | null }
  | { readonly type: 'HEARD'; readonly message: MetadataMessage };

/** An effect that the core requests, as data. */
export type MetadataEffect =
  | { readonly type: 'send'; readonly to: Address; readonly message: MetadataMessage }
  | { readonly type: 'changed'; readonly owner: string; readonly changes: readonly KeyChange[] }
  | { readonly type: 'countRefused'; readonly reason: 'incarnation' | 'too_large' | 'members' };
