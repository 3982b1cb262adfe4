/** The JSON bodies of the control messages about health. Unknown fields from a later release are ignored. */
import * as z from 'zod';
import { openEnum } from './open-schemas.ts';

const nodesMax = 4096;
const name = z.string().min(1).max(128);
const index = z.int().min(0);
const count = z.number().min(0);
const figure = z.number().min(0).nullable();

const measuredPathSchema = z.object({
  peer: name,
  state: openEnum(['unknown', 'up', 'degraded', 'down'], 'unknown'),
  averageMs: figure,
  p99Ms: figure,
  /** Smoothed round-trip time, by which routes are chosen. */
  roundTripMs: figure.default(null),
  packetLoss: z.number().min(0).max(1).nullable(),
  bandwidthMbps: figure,
  score: z.number().min(0).max(1).nullable(),
  work: openEnum(['working', 'doubted', 'failing'], 'doubted'),
  relay: name.nullable(),
  relaySavesMs: figure.default(null),
  heardMsAgo: figure,
});

export const pathReportSchema = z.object({
  paths: z.array(measuredPathSchema).max(nodesMax),
  /** Peers whose requests the node sees fail. */
  doubted: z.array(name).max(nodesMax),
});
export type PathReport = z.output<typeof pathReportSchema>;

const direction = z.object({ from: name, to: name });
export const pathMatrixSchema = z.object({
  nodes: z.array(name).max(nodesMax),
  paths: z.array(measuredPathSchema.omit({ roundTripMs: true }).extend({ from: name })),
  missing: z.array(direction),
  oneWay: z.array(direction),
  silent: z.array(name),
});

export const nodeHealthSchema = z.object({
  ready: z.boolean(),
  /** Why it is not ready, what waits for its disk, and which of its participants fail. */
  reasons: z.array(z.string()).max(64),
  /** `none` on a node that is not a member of the Raft group. */
  role: openEnum(['follower', 'preCandidate', 'candidate', 'leader', 'learner', 'none'], 'follower'),
  term: index,
  commitIndex: index,
  appliedIndex: index,
  /** Seconds until the certificate of the node expires; null where it is not known. */
  certificateExpiresSeconds: z.number().nullable(),
});

/** The health that a node reports. */
export type NodeHealth = z.output<typeof nodeHealthSchema>;

const activitySchema = z.discriminatedUnion('type', [
  z.object({
    /** This node, the leader of the database's Raft group, sends a snapshot. */
    type: z.literal('snapshot'),
    database: z.string(),
    to: z.string(),
    phase: z.enum(['preparing', 'transferring', 'installing']),
    bytes: count,
    totalBytes: count,
  }),
  z.object({
    /** This node has been applying one entry, such as a schema migration, for over a second. */
    type: z.literal('applying'),
    database: z.string(),
    index: count,
    elapsedMs: count,
  }),
]);

/** Long-running work at a node. */
export type NodeActivity = z.output<typeof activitySchema>;

/** Kinds of activity that a later release adds are dropped. */
const activitiesSchema: z.ZodType<readonly NodeActivity[]> = z
  .array(z.unknown())
  .transform((all) => all.flatMap((one) => activitySchema.safeParse(one).data ?? []));

const slowResourceSchema = z.object({
  resource: z.enum(['disk', 'apply', 'queue', 'eventLoop', 'lock']),
  latencyMs: count,
  durationMs: count,
  detail: z.string().max(1024),
  database: z.string().optional(),
});

/** What a node spends its time on, and the failing checks that `NodeHealth` omits. Resources that a later release adds are dropped. */
export const nodeDiagnosisSchema = z.object({
  activities: activitiesSchema,
  slow: z
    .array(z.unknown())
    .transform((all) => all.flatMap((one) => slowResourceSchema.safeParse(one).data ?? []))
    .readonly(),
  warnings: z.array(z.string()).readonly(),
});
export type NodeDiagnosis = z.output<typeof nodeDiagnosisSchema>;

/** The recent calls per second to a node's replicas. */
export const shardRatesSchema = z.array(z.object({ group: index, reads: count, writes: count })).readonly();
export type ShardRates = z.output<typeof shardRatesSchema>;

export const quorumLossSchema = z.object({ name, cause: z.string().max(4096), isConfirmed: z.boolean() });

/** A node's replicas of shards. `sizeBytes` is 0 if it is not known. */
export const shardReportSchema = z
  .array(z.object({ group: index, name, term: index, leaderId: name.nullable(), sizeBytes: count }))
  .readonly();
export type ShardReport = z.output<typeof shardReportSchema>;

/** An invalid section is dropped, and the others still count. */
const section = <Schema extends z.ZodType>(schema: Schema): z.ZodCatch<z.ZodOptional<Schema>> =>
  schema.optional().catch(undefined as never);

/** The response to `nodeStatus`. */
export const statusSectionsSchema = z.object({
  health: section(nodeHealthSchema),
  diagnosis: section(nodeDiagnosisSchema),
  /** That of the main database. */
  engine: section(z.string().max(128).nullable()),
  shards: section(shardReportSchema),
  rates: section(shardRatesSchema),
});
export type StatusSections = z.output<typeof statusSectionsSchema>;
