/** A cluster on hosts that are network namespaces, operated with the commands of the guides and the packed packages. */
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, vi } from 'vitest';
import { commandPackages } from './command-processes.ts';
import { blocksOf, type Hosts, makeHosts } from './shell.ts';

export { lacksNamespaces } from './shell.ts';

export const patiently = { timeout: 120_000, interval: 1000 } as const;

/** The commands in a section of a guide. Its absolute paths become relative to the home directory of each host. */
export function commandsOf(guide: string, heading: string): readonly string[] {
  const commands = blocksOf(guide)
    .filter((block) => block.heading === heading && block.language === 'sh')
    .flatMap(({ code }) =>
      code
        .replaceAll(/\\\n */g, '')
        .trim()
        .split('\n'),
    )
    .map((line) =>
      line
        .replace(/ +# .*/, '')
        .replaceAll(/\/var\/lib\/|\/backup\//g, '')
        .trim(),
    );
  expect(commands, `${guide}.md, ${heading}`).not.toEqual([]);
  return commands;
}

/** Stands in for systemd: runs the command in the file `unit`, and stops it with SIGTERM. */
const systemctl = `
running() { grep -qs '^State:.[^Z]' /proc/$(cat pid 2>/dev/null || echo none)/status; }
case $1 in kill) signal=KILL;; *) signal=TERM;; esac
if running; then kill -$signal $(cat pid); while running; do sleep 0.1; done; fi
case $1 in *start) sh -c "exec $(cat unit)" >> log 2>&1 < /dev/null & echo $! > pid;; esac`;

function expectReady(status: string, ids: readonly string[]): void {
  expect(status).toContain('writes survive the loss of any one voter');
  expect(status.match(/^\w+(?= .*(?:leader|voter) +yes)/gm)?.toSorted()).toEqual(ids.toSorted());
}

export class GuideCluster {
  readonly hosts: Hosts;
  /** The hosts that are in use. Each runs the node of the same name. */
  ids: readonly string[] = ['n1', 'n2', 'n3'];

  private constructor(hosts: Hosts) {
    this.hosts = hosts;
  }

  /** Creates the hosts `n1` to `n3`, and those in `spares`. No node runs yet. */
  static async create(...spares: readonly string[]): Promise<GuideCluster> {
    const names = ['n1', 'n2', 'n3', ...spares];
    const cluster = new GuideCluster(await makeHosts(names, commandPackages));
    cluster.hosts.addProgram('systemctl', systemctl);
    // All nodes stop together in some procedures, so that none can wait for a quorum without it.
    for (const id of names) await cluster.run(id, 'export CLUSTER_LEAVE_QUORUM_WAIT_MS=0');
    return cluster;
  }

  /** A command that the page lacks fails. */
  run(host: string, command = 'false'): Promise<string> {
    return this.hosts.on(host).run(command);
  }

  onAll(command?: string): Promise<unknown> {
    return Promise.all(this.ids.map((id) => this.run(id, command)));
  }

  sql(host: string, statement: string, data = 'shop'): Promise<string> {
    return this.run(host, `cluster sql --csv --timeout 60 --data ${data} "${statement}"`);
  }

  read(host: string, file: string): string {
    return readFileSync(join(this.hosts.home(host), file), 'utf8');
  }

  write(host: string, file: string, text: string): void {
    writeFileSync(join(this.hosts.home(host), file), text);
  }

  copy(from: string, source: string, to: string, target = source): void {
    cpSync(join(this.hosts.home(from), source), join(this.hosts.home(to), target));
  }

  /** Replaces the `cluster` command of a host by a shell script. A running node is not affected. */
  async install(id: string, script: string): Promise<void> {
    mkdirSync(join(this.hosts.home(id), 'installed'), { recursive: true });
    writeFileSync(join(this.hosts.home(id), 'installed/cluster'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    // The path is relative, so that a command that comes through `ssh` finds the script of its own host.
    await this.run(id, 'PATH=installed:$PATH');
  }

  async start(id: string, command = 'false'): Promise<void> {
    this.write(id, 'unit', command);
    await this.run(id, 'systemctl start cluster');
  }

  copySecrets(id: string): void {
    mkdirSync(join(this.hosts.home(id), 'certs'), { recursive: true });
    for (const file of ['authority.crt', 'gossip.key', `${id}.crt`, `${id}.key`])
      this.copy('client', `certs/${file}`, id);
  }

  /** Sets the environment variables of a node as the files in `deploy/` do. With the stall tolerance, a loaded machine causes no incidents. */
  async configure(id: string): Promise<void> {
    const variables = `CLUSTER_NODE_ID=${id} CLUSTER_NAME=shop CLUSTER_BIND=${this.hosts.network.host(id)} CLUSTER_TRANSPORT_BIND=:7947
      CLUSTER_DATA_DIR=shop CLUSTER_JOIN=10.0.0.1,10.0.0.2,10.0.0.3 CLUSTER_VOTERS_EXPECT=3 CLUSTER_GOSSIP_KEYS_FILE=certs/gossip.key
      CLUSTER_TLS_CA=certs/authority.crt CLUSTER_TLS_CERT=certs/${id}.crt CLUSTER_TLS_KEY=certs/${id}.key
      CLUSTER_STALL_TOLERANCE_MS=2000`;
    await this.run(id, `export ${variables.replaceAll('\n', '')}`);
  }

  /** Follows "Deploy a cluster". @returns the status. */
  async deploy(certsFlags = ''): Promise<string> {
    const [certs, node] = commandsOf('deploy', 'With the `cluster` command');
    await this.run('client', `${certs} ${certsFlags}`);
    for (const id of this.ids) this.copySecrets(id);
    for (const id of this.ids) await this.start(id, node);
    return this.untilReady();
  }

  /** Waits until all nodes are ready voters. @returns the status. */
  untilReady(data = 'shop'): Promise<string> {
    return vi
      .waitFor(async () => {
        const status = await this.run('n3', `cluster status --data ${data}`);
        expectReady(status, this.ids);
        return status;
      }, patiently)
      .catch((cause: unknown) => {
        const logs = this.ids.map((id) => `${id}:\n${this.read(id, 'log').slice(-2000)}`);
        throw new Error(`The cluster is not ready. The log output ends with:\n${logs.join('\n')}`, { cause });
      });
  }

  /** Does a rolling restart, and checks that it has replaced every process. @returns the status. */
  async restart(): Promise<string> {
    const pids = (): string[] => this.ids.map((id) => this.read(id, 'pid'));
    const before = pids();
    await this.run('n1', `${commandsOf('upgrade', 'Restart the nodes')[0]} --soak 0`);
    const status = await this.untilReady();
    if (pids().some((pid) => before.includes(pid)))
      throw new Error('The rolling restart has skipped a node.');
    return status;
  }

  /** Follows "Restore" with the backup that `n2` has taken, after the loss of all data directories. */
  async restore(): Promise<void> {
    for (const id of ['n1', 'n3']) this.copy('n2', 'monday', id);
    await this.onAll('rm -r shop');
    const [restore = 'false', node] = commandsOf('backups', 'Restore');
    await Promise.all(this.ids.map((id) => this.run(id, restore.replace('--id n1', `--id ${id}`))));
    for (const id of this.ids) await this.start(id, node);
    await this.untilReady();
  }

  /** Follows "Recover from quorum loss". The new data directories are `shop-new`. @returns the output of `cluster recover`. */
  async recover(): Promise<string> {
    const [recover, node] = commandsOf('backups', 'Recover from quorum loss');
    const output = await this.run('n3', recover);
    for (const id of this.ids) await this.start(id, node);
    await this.untilReady('shop-new');
    return output;
  }

  async resetControlStore(): Promise<void> {
    await this.onAll('systemctl stop cluster');
    await this.onAll(commandsOf('failover', 'Reset the control store')[0]);
    await this.onAll('systemctl start cluster');
    await this.untilReady();
  }
}
