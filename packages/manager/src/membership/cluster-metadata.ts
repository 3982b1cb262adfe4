/** The metadata of the nodes: a key-value map of each node, which gossip spreads to all. */
import { calls } from '../arguments.ts';
import type { MetadataComponent } from './ports.ts';

/** A key-value map of every node, each written by its owner and held by all. */
export class ClusterMetadata {
  readonly #self: string;
  readonly #component: () => MetadataComponent;

  /** @param component throws while there is none. @internal */
  constructor(self: string, component: () => MetadataComponent) {
    this.#self = self;
    this.#component = component;
  }

  /**
   * Writes a key of this node's map, which every node gets. A restarted node begins with an empty map.
   * @throws ClusterError `SWIM_METADATA_TOO_LARGE` with nothing changed, `MANAGER_NOT_RUNNING`
   */
  set(key: string, value: string): void {
    calls.check('metadata.set', { key, value });
    this.#component().set(key, value);
  }

  /** @returns whether the key was there. @throws ClusterError `MANAGER_NOT_RUNNING` */
  delete(key: string): boolean {
    calls.check('metadata.delete', { key });
    return this.#component().delete(key);
  }

  /** The value of a key of a node (default: this one), as known here. @throws ClusterError `MANAGER_NOT_RUNNING` */
  get(key: string, nodeId: string = this.#self): string | undefined {
    calls.check('metadata.get', { key, nodeId });
    return this.#component().get(key, nodeId);
  }

  /** The map of a node (default: this one). Carried by gossip, as `NodeInfo.metadata`. @throws ClusterError `MANAGER_NOT_RUNNING` */
  entries(nodeId: string = this.#self): ReadonlyMap<string, string> {
    calls.check('metadata.entries', { nodeId });
    return this.#component().entries(nodeId);
  }
}
