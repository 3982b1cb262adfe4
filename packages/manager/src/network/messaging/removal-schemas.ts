/** The bodies with which nodes exchange tombstones. The same schemas read them from the data directory. */
import * as z from 'zod';

/** The most tombstones that a node keeps. */
export const tombstonesMax = 256;

const nodeId = z.string().min(1).max(160);
export const storageIdSchema = z.string().min(1).max(64);

/** The data of a node: the ID of its data directory, and that of the Raft log in which it is a voter. */
export const storageSchema = z.object({ id: storageIdSchema, log: z.string().max(16).nullable() });
export type Storage = Readonly<z.output<typeof storageSchema>>;

/** An operator has removed this node. `storage` is null if no node knew it; the tombstone then releases no data. */
const tombstoneSchema = z.object({ nodeId, storage: storageSchema.nullable(), atMs: z.number() });
export type Tombstone = Readonly<z.output<typeof tombstoneSchema>>;
export const tombstonesSchema = z.array(tombstoneSchema).max(tombstonesMax).readonly();

export const nodeIdsSchema = z.array(nodeId).max(1024).readonly();

/**
 * What a node knows by a name. `storages` begins with the one that it waits for. `hasUnknown`: it lists or waits for a node of that name
 * whose storage it does not know.
 */
const knownNodeSchema = z.object({
  nodeId,
  storages: z.array(storageSchema).max(2).readonly(),
  hasUnknown: z.boolean(),
});
export type KnownNode = Readonly<z.output<typeof knownNodeSchema>>;
export const knownNodesSchema = z.array(knownNodeSchema).max(1024).readonly();
