/** The path reports that nodes exchange and clients request. Unknown fields from a later release are ignored. */
import { decodeJson, encodeJson } from '@cluster/core';
import * as z from 'zod';
import type { PathMatrix } from '../types.ts';

const nodesMax = 4096;
const name = z.string().min(1).max(128);
const figure = z.number().min(0).nullable();

const measuredPathSchema = z.object({
  peer: name,
  state: z.enum(['unknown', 'up', 'degraded', 'down']),
  averageMs: figure,
  p99Ms: figure,
  /** Smoothed round-trip time, by which routes are chosen. */
  roundTripMs: figure.default(null),
  packetLoss: z.number().min(0).max(1).nullable(),
  bandwidthMbps: figure,
  score: z.number().min(0).max(1).nullable(),
  work: z.enum(['working', 'doubted', 'failing']),
  relay: name.nullable(),
  relaySavesMs: figure.default(null),
  heardMsAgo: figure,
});

const reportSchema = z.object({
  paths: z.array(measuredPathSchema).max(nodesMax),
  /** Peers whose requests the node sees fail. */
  doubted: z.array(name).max(nodesMax),
});
export type PathReport = z.output<typeof reportSchema>;

const direction = z.object({ from: name, to: name });
const matrixSchema = z.object({
  nodes: z.array(name).max(nodesMax),
  paths: z.array(measuredPathSchema.omit({ roundTripMs: true }).extend({ from: name })),
  missing: z.array(direction),
  oneWay: z.array(direction),
  silent: z.array(name),
});

/**
 * Far more than the matrix needs, both in the largest cluster that monitors all paths and in larger ones that monitor only the paths
 * to replicas.
 */
const accepted = { expected: 'path report', bytesMax: 16 * 1024 * 1024 };

export const encodePathReport = (report: PathReport): Uint8Array => encodeJson(report);
export const encodeMatrix = (matrix: PathMatrix): Uint8Array => encodeJson(matrix);

/** @throws ClusterError `MANAGER_MESSAGE_REFUSED` */
export const decodePathReport = (bytes: Uint8Array): PathReport => decodeJson(reportSchema, bytes, accepted);

/** @throws ClusterError `MANAGER_MESSAGE_REFUSED` */
export const decodeMatrix = (bytes: Uint8Array): PathMatrix => decodeJson(matrixSchema, bytes, accepted);
