/** What the features of a node need of its catalogue. */
import type { KnownVoters } from '../../membership/known-voters.ts';
import type { VoterReports } from '../voter-reports.ts';
import { type CatalogueRecord, type CatalogueSource, noShards } from './catalogue.ts';

/** The features that exist only once the Raft logs are open. */
export interface CataloguePeers {
  readonly knownVoters: Pick<KnownVoters, 'all' | 'onAdvertised'>;
  readonly reports: Pick<VoterReports, 'all'>;
}

export interface CatalogueComponent extends CatalogueSource {
  /** How this node's settings differ from the catalogue, for its health report. */
  readonly problem: string | null;
  /** Why these settings keep the node from becoming ready; null if they do not. */
  readonly readinessHold: string | null;
  /** Call it when a health check finds the node ready. */
  noteReady(): void;
  start(peers: CataloguePeers): void;
  stop(): void;
  /** Compares the settings with the cluster that the node has just joined, if that responds soon. @throws ClusterError `MANAGER_SHARDS_MISMATCH` */
  checkJoin(): Promise<void>;
  /** @throws ClusterError `MANAGER_SHARDS_MISMATCH` if that node must not vote, `MANAGER_NO_ENDPOINT` if it does not respond. */
  checkPromotion(nodeId: string): Promise<void>;
  /** Whether that voter runs a shard that this node's settings lack. A leader before 0.8 does not check that. */
  lacksShardOf(voter: string): boolean;
  /** The catalogue for a backup of the local replicas. @throws ClusterError `MANAGER_BACKUP_FAILED` if the backup may lack a shard. */
  checkBackup(isStale: boolean): Promise<CatalogueRecord>;
}

/** For components that bring no catalogue. */
export const emptyCatalogue: CatalogueComponent = {
  known: noShards,
  problem: null,
  readinessHold: null,
  noteReady: () => undefined,
  get: async () => noShards,
  start: () => undefined,
  stop: () => undefined,
  checkJoin: async () => undefined,
  checkPromotion: async () => undefined,
  lacksShardOf: () => false,
  checkBackup: async () => noShards,
};
