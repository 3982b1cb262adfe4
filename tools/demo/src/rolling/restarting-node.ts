/** The node that coordinates a rolling restart: its hook asks the demo to restart each process. */
import { describeError } from '@cluster/core/support';
import type { ClusterNetworkManager } from '@cluster/manager/node';
import type { FromNode } from '../protocol.ts';

export class RestartingNode {
  readonly #manager: ClusterNetworkManager;
  readonly #tell: (message: FromNode) => void;
  #restarted: ((nodeId: string) => void) | null = null;

  constructor(manager: ClusterNetworkManager, tell: (message: FromNode) => void) {
    this.#manager = manager;
    this.#tell = tell;
  }

  async restartAll(soakMs: number): Promise<void> {
    let error: string | null = null;
    try {
      await this.#manager.rollingRestart({
        restart: ({ id }) => this.#restart(id),
        soakMs,
        onProgress: (progress) => this.#tell({ kind: 'restartProgress', progress }),
      });
    } catch (cause) {
      error = describeError(cause);
    }
    this.#tell({ kind: 'restartEnded', error });
  }

  /** The demo has restarted the node. */
  restarted(nodeId: string): void {
    this.#restarted?.(nodeId);
  }

  #restart(nodeId: string): Promise<void> {
    return new Promise((resolve) => {
      this.#restarted = (id) => {
        if (id === nodeId) resolve();
      };
      this.#tell({ kind: 'restart', nodeId });
    });
  }
}
