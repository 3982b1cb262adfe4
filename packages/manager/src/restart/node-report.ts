/** A node's report to the coordinator of a rolling restart, polled a few times per second and sent as JSON. */
import { decodeJson, encodeJson } from '@cluster/core';
import * as z from 'zod';

const name = z.string().min(1).max(128);
const index = z.number().int().min(0);

const groupSchema = z.looseObject({
  /** `data`, `records` or `shard <n>`. */
  name,
  isLeader: z.boolean(),
  /** Whether this node stores its replica on disk. */
  isDurable: z.boolean(),
  commitIndex: index,
  appliedIndex: index,
  voters: z.array(name).max(31),
  /** A membership change is in progress. */
  isChanging: z.boolean(),
});

const reportSchema = z.looseObject({
  /** Null: the node has no lease yet. */
  life: z.string().max(160).nullable(),
  groups: z.array(groupSchema).max(64),
  /** Transactions that the node coordinates. */
  transactions: index,
  /** How long the oldest transaction has been waiting for its outcome here. */
  oldestTransactionMs: z.number().min(0),
});

/** One Raft group on one node. */
export type GroupReport = z.output<typeof groupSchema>;
/** The state of a node, before and after its restart. */
export type NodeReport = z.output<typeof reportSchema>;

const accepted = { expected: 'node report', bytesMax: 256 * 1024 };

export const encodeReport = (report: NodeReport): Uint8Array => encodeJson(report);

/** @throws ClusterError `MANAGER_MESSAGE_REFUSED` */
export const decodeReport = (bytes: Uint8Array): NodeReport => decodeJson(reportSchema, bytes, accepted);
