/** The metadata of the nodes: a key-value map of each node, which gossip spreads to all. */
import { calls } from '../arguments.ts';
import type { MetadataComponent } from './ports.ts';

/** One key-value map per node, written only by that node and replicated to all by gossip. */
export class ClusterMetadata {
  readonly #self: string;
  readonly #component: () => MetadataComponent;

  /** @param component throws while there is none. @internal */
  constructor(self: string, component: () => MetadataComponent) {
    this.#self = self;
    this.#component = component;
  }

  /**
   * Sets a key in this node's map. A restarted node starts with an empty map.
   * @throws ClusterError `SWIM_METADATA_TOO_LARGE` (nothing changed), `MANAGER_NOT_RUNNING`
   */
  set(key: string, value: string): void {
    calls.check('metadata.set', { key, value });
    this.#component().set(key, value);
  }

  /** Deletes a key from this node's map. @returns whether it existed. @throws ClusterError `MANAGER_NOT_RUNNING` */
  delete(key: string): boolean {
    calls.check('metadata.delete', { key });
    return this.#component().delete(key);
  }

  /** The locally known value of a key in a node's map (default: this node). @throws ClusterError `MANAGER_NOT_RUNNING` */
  get(key: string, nodeId: string = this.#self): string | undefined {
    calls.check('metadata.get', { key, nodeId });
    return this.#component().get(key, nodeId);
  }

  /** The locally known map of a node (default: this node). @throws ClusterError `MANAGER_NOT_RUNNING` */
  entries(nodeId: string = this.#self): ReadonlyMap<string, string> {
    calls.check('metadata.entries', { nodeId });
    return this.#component().entries(nodeId);
  }
}
