/** The scenario of the conformance suite: the life of a cluster, from bootstrap to recovery. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { recoverLogs, restoreBackup } from '@cluster/raft/node';
import { checkFixture, type ConformanceFixture } from './fixture.ts';
import { LocalCluster, sessionsMax, voters } from './local-cluster.ts';
import { checkDeterminism, checkRollback, checkSnapshots, type History, type Phase } from './replay.ts';
import { violation } from './rules.ts';
import { Run } from './run.ts';
import { resultsPerSession } from './storage-model.ts';
import { WatchCheck } from './watch-check.ts';
import { type Acknowledged, Workload } from './workload.ts';

/** The later clusters compact their logs during writes. The first one does so only for a backup. */
const successorOptions = { bootstrap: 'never', raft: { snapshotEntries: 16 } } as const;

/**
 * Drives three real nodes through bootstrap, retries, restarts, snapshots, a new node, a restore and a recovery, and
 * compares their replicas after each step. The nodes run in this process, on loopback, in a temporary directory.
 *
 * @throws ClusterError `MANAGER_CONFORMANCE_FAILED`, whose message names the first broken rule;
 * `MANAGER_ARGUMENT_INVALID` or `MANAGER_CONFIG_INVALID` for an invalid fixture.
 */
export async function checkConformance(fixture: ConformanceFixture): Promise<void> {
  checkFixture({ fixture });
  const timeoutMs = fixture.stepTimeoutMs ?? 60_000;
  checkFixture({ 'fixture.setUp': fixture.setUp ?? [], 'fixture.stepTimeoutMs': timeoutMs });
  if (fixture.rejectedWrite !== undefined) checkFixture({ 'fixture.rejectedWrite': fixture.rejectedWrite });
  if (fixture.watch !== undefined) checkFixture({ 'fixture.watch': fixture.watch });
  const run = new Run(fixture, await mkdtemp(join(tmpdir(), 'cluster-conformance-')), timeoutMs);
  try {
    await new Scenario(run).play();
  } finally {
    await run.close();
    await rm(run.dir, { recursive: true, force: true, maxRetries: 3 });
  }
}

class Scenario {
  readonly #run: Run;
  readonly #workload: Workload;
  readonly #watch: WatchCheck | undefined;
  readonly #backupFile: string;
  #cluster: LocalCluster;
  /** The latest writes, and the state after them. */
  #writes: readonly Acknowledged[] = [];
  #state: unknown;

  constructor(run: Run) {
    this.#run = run;
    this.#workload = new Workload(run);
    this.#watch = run.fixture.watch && new WatchCheck(run.fixture.watch);
    this.#backupFile = join(run.dir, 'backup');
    this.#cluster = new LocalCluster(run, 'original');
  }

  async play(): Promise<void> {
    const run = this.#run;
    await run.step('lifecycle', 'bootstrapping the cluster', () => this.#bootstrap());
    const { hasSnapshots } = this.#cluster.member('n1').replica;
    const history = await this.#writeHistory();
    await checkDeterminism(run, history);
    await run.step('rollback', 'rejecting writes', () => this.#reject(history));
    await this.#retry();
    await run.step('restart', 'restarting all nodes', () => this.#restart());
    await this.#retry();
    if (hasSnapshots) await checkSnapshots(run, history);
    const transfer = hasSnapshots ? 'snapshot-contents' : 'determinism';
    await run.step(transfer, 'catching up a lagging node', () => this.#catchUp());
    await run.step(transfer, 'adding a node', () => this.#add(['n4'], false));
    await this.#retry();
    await run.step('backup', 'restoring a backup', () => this.#restore());
    await this.#retry();
    await run.step('backup', 'writing after a restore', () => this.#write());
    await run.step('restart', 'restarting the restored nodes', () => this.#restart());
    await run.step('recovery', 'recovering from one node', () => this.#recover());
    await this.#retry();
    await run.step('recovery', 'writing after a recovery', () => this.#write());
    await run.step('lifecycle', 'stopping the nodes', () => this.#cluster.stop());
  }

  async #bootstrap(): Promise<void> {
    await this.#cluster.start(voters);
    await this.#cluster.catchUp();
  }

  /** Writes enough to close client sessions, and to fill one with results. */
  async #writeHistory(): Promise<History> {
    const [run, cluster, workload] = [this.#run, this.#cluster, this.#workload];
    const phase = async (write: () => Promise<unknown>): Promise<Phase> => {
      await run.step('writes', 'writing', async () => {
        await write();
        await cluster.catchUp();
        await cluster.member('n1').replica.read();
      });
      this.#state = await run.step('determinism', 'comparing the replicas', () => cluster.compare());
      await this.#checkWatch();
      return { state: this.#state, batches: cluster.member('n1').replica.batches.splice(0) };
    };
    const setUp = await phase(async () => {
      await workload.setUp(cluster);
      await this.#watch?.enable(cluster);
    });
    const early = await phase(async () => {
      for (let count = 0; count < sessionsMax; count++) await workload.writeAt(cluster, 'n1', 2);
      await workload.writeAt(cluster, 'n2', resultsPerSession + 5);
    });
    const late = await phase(async () => (this.#writes = await workload.write(cluster)));
    if (isDeepStrictEqual(setUp.state, early.state) || isDeepStrictEqual(early.state, late.state))
      throw violation('writes', 'read() returns the same data before and after a series of writes');
    this.#watch?.expectRows();
    return { setUp, early, late };
  }

  async #reject(history: History): Promise<void> {
    const [run, cluster] = [this.#run, this.#cluster];
    const { rejectedWrite } = run.fixture;
    if (rejectedWrite === undefined) return;
    const writes = await this.#workload.writeWithRejections(cluster, rejectedWrite);
    this.#writes = [...this.#writes, ...writes];
    this.#state = await cluster.compare();
    const mixed = { state: this.#state, batches: cluster.member('n1').replica.batches.splice(0) };
    await checkRollback(
      run,
      history,
      mixed,
      writes.flatMap(({ isRejected, session }) => (isRejected ? [session] : [])),
    );
  }

  async #write(): Promise<void> {
    this.#writes = await this.#workload.write(this.#cluster);
    this.#state = await this.#cluster.compare();
  }

  async #retry(): Promise<void> {
    await this.#run.step('exactly-once', 'retrying writes', () =>
      this.#workload.retry(this.#cluster, this.#writes),
    );
    await this.#checkWatch();
  }

  async #checkWatch(): Promise<void> {
    const watch = this.#watch;
    if (watch !== undefined)
      await this.#run.step('watch-changes', 'watching', () => watch.check(this.#cluster));
  }

  async #start(nodeIds: readonly string[]): Promise<void> {
    await this.#cluster.start(nodeIds);
    await this.#cluster.expectState(this.#state);
  }

  async #restart(nodeIds: readonly string[] = voters): Promise<void> {
    await this.#cluster.stop();
    await this.#start(nodeIds);
  }

  async #catchUp(): Promise<void> {
    const majority = ['n1', 'n2'];
    await this.#restart(majority);
    await this.#write();
    // A backup compacts the log, so whichever node is the leader has to send a snapshot.
    for (const nodeId of majority) await this.#cluster.member(nodeId).node.backup(this.#backupFile);
    await this.#start(['n3']);
  }

  async #add(nodeIds: readonly string[], voter: boolean): Promise<void> {
    await this.#cluster.start(nodeIds);
    for (const id of nodeIds) await this.#cluster.member('n1').node.addNode({ id }, { voter });
    await this.#cluster.expectState(this.#state);
  }

  async #replaceCluster(name: string): Promise<void> {
    await this.#cluster.stop();
    this.#run.results.clear();
    this.#cluster = new LocalCluster(this.#run, name, successorOptions);
  }

  async #restore(): Promise<void> {
    await this.#cluster.member('n3').node.backup(this.#backupFile);
    await this.#replaceCluster('restored');
    for (const nodeId of voters)
      await restoreBackup(this.#backupFile, { dataDir: this.#cluster.dataDirOf(nodeId), nodeId, voters });
    await this.#start(voters);
  }

  async #recover(): Promise<void> {
    const lost = this.#cluster;
    await this.#replaceCluster('recovered');
    await recoverLogs([lost.dataDirOf('n1')], {
      dataDir: this.#cluster.dataDirOf('n1'),
      nodeId: 'n1',
      voters: ['n1'],
      openStateMachine: () => lost.openReplica('n1'),
    });
    await this.#start(['n1']);
    await this.#add(['n2', 'n3'], true);
  }
}
