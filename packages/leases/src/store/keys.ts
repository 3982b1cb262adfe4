/**
 * Record kinds, and the records of coordination itself. Readers preserve unknown fields, so newer nodes may add
 * fields.
 *
 * A node lease ID is the node ID, a dot and random characters.
 */
import * as z from 'zod';
import { leasesError } from '../errors.ts';
import type { Entry, Put } from './control-store.ts';

const nodeId = z.string().regex(/^[A-Za-z0-9._-]{1,128}$/);
/** The schema of the id of a lease. */
export const leaseId = z.string().regex(/^[A-Za-z0-9._-]{1,128}\.[a-z0-9]{8,16}$/);
const count = z.number().int().min(0).default(0);

/** The node that a lease belongs to. */
export const nodeOfLease = (lease: string): string => lease.slice(0, lease.lastIndexOf('.'));

/** How many decoded values a kind caches. */
const cachedMax = 256;

/** One kind of records: its keys, and the schema of its values. */
export class RecordKind<S extends z.ZodType = z.ZodType> {
  /** Ends with `/` if there are many records of this kind. Else it is the key of the only one. */
  readonly prefix: string;
  readonly #schema: S;
  /**
   * Decoded values by their JSON. The same string is read repeatedly: several parts of a node read each change, and hundreds of
   * slots have equal records.
   */
  readonly #cache = new Map<string, z.output<S>>();

  constructor(prefix: string, schema: S) {
    this.prefix = prefix;
    this.#schema = schema;
  }

  key(name: string | number = ''): string {
    return `${this.prefix}${name}`;
  }

  /** The part of the key after the prefix. Null: the key belongs to another kind. */
  nameOf(key: string): string | null {
    return this.prefix.endsWith('/')
      ? key.startsWith(this.prefix)
        ? key.slice(this.prefix.length)
        : null
      : key === this.prefix
        ? ''
        : null;
  }

  /**
   * Callers share the value, and must not change it.
   * @throws ClusterError `MANAGER_RECORD_UNREADABLE` for a value that no node of this version would write.
   */
  decode({ key, value }: Pick<Entry, 'key' | 'value'>): z.output<S> {
    const remembered = this.#cache.get(value);
    if (remembered !== undefined) return remembered;
    let json: unknown;
    try {
      json = JSON.parse(value);
    } catch (cause) {
      throw leasesError('MANAGER_RECORD_UNREADABLE', `Record ${key} is not valid JSON.`, { cause });
    }
    const checked = this.#schema.safeParse(json);
    if (checked.success) {
      if (this.#cache.size === cachedMax) this.#cache.clear();
      this.#cache.set(value, checked.data);
      return checked.data;
    }
    const issue = checked.error.issues[0];
    throw leasesError(
      'MANAGER_RECORD_UNREADABLE',
      `Record ${key} is invalid: ${issue?.path.join('.')}: ${issue?.message}.`,
    );
  }

  /** Undefined for an absent record, and for a record that cannot be read. */
  tryDecode(entry: Pick<Entry, 'key' | 'value'> | undefined): z.output<S> | undefined {
    try {
      return entry === undefined ? undefined : this.decode(entry);
    } catch {
      return undefined;
    }
  }

  put(name: string | number, value: z.input<S>): Put {
    return { key: this.key(name), value: JSON.stringify(this.#schema.parse(value)) };
  }
}

/** The value of a record of this kind. */
export type RecordOf<K> = K extends RecordKind<infer S> ? z.output<S> : never;

/** The format of 0.10, which every node that can join the cluster reads. A new control store starts with it. */
export const baselineFormat = 1;

/** The format version that all nodes must support, and the identity of this control store. */
export const formatRecord = new RecordKind(
  'format',
  z.looseObject({
    version: z.number().int().min(0),
    /** Wall-clock time, in seconds, at which the control store was created. Slot epochs start at era * 2^20. */
    era: z.number().int().min(0),
    /** Replaces `era` in fencing tokens once it has been raised. `era` is part of transaction IDs, so it never changes. */
    fenceEra: z.number().int().min(0).optional(),
    /** Random, and different in every history of the control store. */
    id: z.string().min(1).max(64).default('first'),
  }),
);

/** The current lease controller. All its writes are conditional on this record. */
export const controllerRecord = new RecordKind(
  'steward',
  z.looseObject({
    node: nodeId,
    /** Random, and different for every term. */
    term: z.string().min(1).max(64),
  }),
);

/** `life/<node>`: each new lease overwrites the last one. Of the nodes whose lease has ended, the last 100 keep their record. */
export const nodeLeaseRecord = new RecordKind(
  'life/',
  z.looseObject({
    id: leaseId,
    ended: z.boolean(),
    /** Newest format that this node understands. */
    version: z.number().int().min(0),
    /** Whether this lease may own slots. */
    sessions: z.boolean().default(false),
    /** Names of the databases that take part in transactions here. */
    participants: z.array(z.string().min(1).max(128)).default([]),
  }),
);

/** Rewritten whenever ended leases are removed. Once it exists, a node without a lease record may have had one. */
export const prunedRecord = new RecordKind('pruned', z.looseObject({}));

/**
 * `lease/<name>/<random part of the node lease>.<number>`: a lock claim. It is written once, so its revision is its
 * position in the wait queue.
 */
export const claimRecord = new RecordKind(
  'lease/',
  z.looseObject({
    by: leaseId,
    /** That of the `format` record when the claim was written, so that a holder's token never changes. */
    fenceEra: z.number().int().min(0).optional(),
  }),
);

/**
 * `once/<name>/<key>.`: the call that runs the job, and the time of day until which the key is kept.
 */
export const onceRecord = new RecordKind('once/', z.looseObject({ by: z.string(), until: z.number() }));

export const failoverSteps = ['sessions', 'transactions', 'load', 'done'] as const;
/** A step of a failover. */
export type FailoverStep = (typeof failoverSteps)[number];

/** `failover/<lease>`: the progress of the one failover that follows the end of a lease. The last 100 completed ones stay. */
export const failoverRecord = new RecordKind(
  'failover/',
  z.looseObject({
    step: z.enum(failoverSteps),
    /** The node ended its lease itself. */
    planned: z.boolean().default(false),
    /** Wall-clock time at which the failover began, for display. */
    at: z.number(),
    /** Slots that got a new owner. */
    sessions: count,
    /** How many of these slots have lost their state. */
    lost: count,
    /** Transactions that were finished for the dead coordinator. */
    transactions: count,
  }),
);

/** The rolling restart in progress. The record exists only during one. */
export const restartRecord = new RecordKind(
  'restart',
  z.looseObject({
    order: z.array(nodeId).min(1),
    done: z.array(nodeId),
    /** The node that is being restarted. */
    node: nodeId.nullable(),
    /** The lease of that node before its restart. The node is back when it has another lease. */
    life: leaseId.nullable(),
    step: z.string().min(1).max(32),
    delayMs: z.number().min(0),
    /** The lease of the caller, whose hook restarts the nodes. */
    by: leaseId,
    /** Why the rolling restart was halted. Null: it is running. */
    halted: z.string().max(1024).nullable(),
  }),
);

/** `revoked/<name>`: a revoked certificate. */
export const revokedRecord = new RecordKind('revoked/', z.looseObject({ at: z.number() }));

/** The lease of a node, as it is recorded. */
export type NodeLeaseRecord = RecordOf<typeof nodeLeaseRecord>;
/** The progress of the failover of an ended lease. */
export type FailoverRecord = RecordOf<typeof failoverRecord>;
/** The rolling restart in progress. */
export type RestartRecord = RecordOf<typeof restartRecord>;
