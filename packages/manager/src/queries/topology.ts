/** What a client needs to balance its reads: the replicas, and where they are. Unknown fields from later releases are ignored. */
import { decodeJson, encodeJson } from '@cluster/core';
import * as z from 'zod';

const replicaSchema = z.object({
  nodeId: z.string().min(1),
  weight: z.number().positive(),
  datacenter: z.string(),
  rack: z.string(),
});
const topologySchema = z.object({
  /** Empty if the application handles queries itself, or has no database: every node then routes the queries that it receives. */
  replicas: z.array(replicaSchema).max(4096),
});

export type Topology = z.output<typeof topologySchema>;

export const encodeTopology = (topology: Topology): Uint8Array => encodeJson(topology);

export const decodeTopology = (bytes: Uint8Array): Topology =>
  decodeJson(topologySchema, bytes, { expected: 'cluster topology', bytesMax: 1_048_576 });
