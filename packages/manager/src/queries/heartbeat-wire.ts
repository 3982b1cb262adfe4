/**
 * The heartbeat that replicas send to the nodes that route queries to them. Unknown fields from later releases are
 * ignored.
 */
import { decodeJson, encodeJson } from '@cluster/core';
import * as z from 'zod';

const count = z.number().min(0);

const heartbeatSchema = z.object({
  /** The progress of the replica; null: the node holds no data. */
  replica: z
    .object({
      appliedIndex: z.int().min(0),
      isLeader: z.boolean(),
      /** The longest time that a read has recently waited there for an index. */
      waitedMs: count,
    })
    .nullable(),
  /** The queries it gets, from all nodes together. */
  demand: z.object({
    queriesPerSecond: count,
    keys: z
      .array(z.object({ key: z.string().max(1024), queriesPerSecond: count }))
      .max(16)
      .readonly(),
  }),
});
export type Heartbeat = z.output<typeof heartbeatSchema>;
export type ReplicaReport = NonNullable<Heartbeat['replica']>;

export const encodeHeartbeat = (heartbeat: Heartbeat): Uint8Array => encodeJson(heartbeat);

/** @throws ClusterError `MANAGER_MESSAGE_REFUSED` */
export const decodeHeartbeat = (bytes: Uint8Array): Heartbeat =>
  decodeJson(heartbeatSchema, bytes, { expected: 'heartbeat', bytesMax: 128 * 1024 });
