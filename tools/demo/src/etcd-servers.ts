/** Three local etcd servers, for a demo that uses etcd as its control store. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { freePorts } from '@cluster/programs';

const names = ['etcd-1', 'etcd-2', 'etcd-3'] as const;
const host = '127.0.0.1';

export class EtcdServers {
  readonly endpoints: readonly string[];
  readonly #children: readonly ChildProcess[];

  private constructor(endpoints: readonly string[], children: readonly ChildProcess[]) {
    this.endpoints = endpoints;
    this.#children = children;
  }

  /** Whether there is an etcd to start. */
  static get isInstalled(): boolean {
    return spawnSync('etcd', ['--version'], { stdio: 'ignore' }).status === 0;
  }

  static async start(folder: string): Promise<EtcdServers> {
    const ports = await freePorts(2 * names.length);
    const urls = ports.map((port) => `http://${host}:${port}`);
    const clientUrls = urls.slice(0, names.length);
    const peerUrls = urls.slice(names.length);
    const cluster = names.map((name, i) => `${name}=${peerUrls[i]}`).join();
    const children = names.map((name, i) => {
      const [client = '', peer = ''] = [clientUrls[i], peerUrls[i]];
      const args = [
        ['--name', name, '--data-dir', join(folder, name), '--initial-cluster', cluster],
        ['--listen-client-urls', client, '--advertise-client-urls', client],
        ['--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer],
        ['--logger', 'zap', '--log-level', 'panic'],
      ].flat();
      return spawn('etcd', args, { stdio: 'ignore' });
    });
    return new EtcdServers(clientUrls, children);
  }

  /** Immediately. Safe in an exit handler. */
  kill(): void {
    for (const child of this.#children) child.kill('SIGKILL');
  }
}
