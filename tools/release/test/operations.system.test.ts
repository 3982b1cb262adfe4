/** The procedures of the operations guides, one after another on one cluster, with the commands of the pages and the packed packages. */
import { cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { commandPackages } from './command-processes.ts';
import { blocksOf, type Hosts, lacksNamespaces, makeHosts } from './shell.ts';
import { packTimeoutMs } from './testing.ts';

/** The commands in a section of a guide. Its absolute paths become relative to the home directory of each host. */
function commandsOf(guide: string, heading: string): readonly string[] {
  const commands = blocksOf(guide)
    .filter((block) => block.heading === heading && block.language === 'sh')
    .flatMap(({ code }) => code.trim().split('\n'))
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

let hosts: Hosts;
/** The node that replaces `n1` has its place from then on. */
let ids = ['n1', 'n2', 'n3'];
const patiently = { timeout: 120_000, interval: 1000 };
const run = (host: string, command = 'false'): Promise<string> => hosts.on(host).run(command);
const onAll = (command: string): Promise<unknown> => Promise.all(ids.map((id) => run(id, command)));
const sql = (host: string, statement: string, data = 'shop'): Promise<string> =>
  run(host, `cluster sql --csv --timeout 60 --data ${data} "${statement}"`);

async function start(id: string, command = 'false'): Promise<void> {
  writeFileSync(join(hosts.home(id), 'unit'), command);
  await run(id, 'systemctl start cluster');
}

function copySecrets(id: string): void {
  mkdirSync(join(hosts.home(id), 'certs'), { recursive: true });
  for (const file of ['authority.crt', 'gossip.key', `${id}.crt`, `${id}.key`])
    cpSync(join(hosts.home('client'), 'certs', file), join(hosts.home(id), 'certs', file));
}

/** Waits until all nodes are ready voters. @returns the status. */
const untilReady = (data = 'shop'): Promise<string> =>
  vi.waitFor(async () => {
    const status = await run('n3', `cluster status --data ${data}`);
    expect(status).toContain('writes survive the loss of any one voter');
    expect(status.match(/^\w+(?= .*(?:leader|voter) +yes)/gm)?.toSorted()).toEqual(ids.toSorted());
    return status;
  }, patiently);

async function expectTowns(names: string, data = 'shop'): Promise<void> {
  for (const id of ids)
    expect(await sql(id, "SELECT group_concat(name, ' ') FROM towns", data)).toMatch(
      new RegExp(`^"?${names}"?\\r?$`, 'm'),
    );
}

describe.skipIf(lacksNamespaces)('the operations guides', { timeout: 400_000 }, () => {
  beforeAll(async () => {
    hosts = await makeHosts([...ids, 'm1'], commandPackages);
    hosts.addProgram('systemctl', systemctl);
    // All nodes stop together in some procedures, so that none can wait for a quorum without it.
    for (const id of [...ids, 'm1']) await run(id, 'export CLUSTER_LEAVE_QUORUM_WAIT_MS=0');
  }, packTimeoutMs);
  afterAll(() => hosts.remove());

  it('deploy three nodes', async () => {
    const [certs, node] = commandsOf('deploy', 'With the `cluster` command');
    await run('client', `${certs} --days 30`);
    for (const id of ids) copySecrets(id);
    for (const id of ids) await start(id, node);
    expect((await untilReady()).match(/ 29 days/g)).toHaveLength(3);
    await sql('n1', "CREATE TABLE towns AS SELECT 'Bern' AS name");
  });

  it('renew the certificates without a restart', async () => {
    await run('client', commandsOf('certificates', 'Renew a certificate')[0]);
    for (const id of ids) copySecrets(id);
    await vi.waitFor(async () => expect((await untilReady()).match(/ 364 days/g)).toHaveLength(3), patiently);
  });

  it('revoke a client, and readmit it', async () => {
    const [revoke, readmit] = commandsOf('certificates', 'Revoke a certificate');
    const query =
      'cluster sql --nodes n2=10.0.0.2:7947 --cluster shop --ca certs/authority.crt --cert certs/web.crt --key certs/web.key "SELECT * FROM towns"';
    await run('n2', revoke);
    await vi.waitFor(() => expect(run('client', query)).rejects.toThrow(/REVOKED|revoked/), patiently);
    await run('n2', readmit);
    await vi.waitFor(async () => expect(await run('client', query)).toContain('Bern'), patiently);
  });

  it('restart one node at a time, to set `--bootstrap never`', async () => {
    const pids = (): string[] => ids.map((id) => readFileSync(join(hosts.home(id), 'pid'), 'utf8'));
    const before = pids();
    await onAll("printf ' --bootstrap never' >> unit");
    await run('n1', `${commandsOf('upgrade', 'Restart the nodes')[0]} --soak 0`);
    await untilReady();
    expect(pids().filter((pid) => before.includes(pid))).toEqual([]);
  });

  it('replace a machine', async () => {
    const [certs, node, add, remove] = commandsOf('membership', 'Replace a machine');
    await run('client', certs);
    copySecrets('m1');
    await start('m1', node);
    await run('n2', add);
    await run('n2', remove);
    await run('n1', 'systemctl stop cluster');
    ids = ['m1', 'n2', 'n3'];
    await untilReady();
    await expectTowns('Bern');
  });

  it('reset the control store', async () => {
    const revoked = 'cluster revoke client/web --data shop';
    await run('n2', revoked);
    await onAll('systemctl stop cluster');
    await onAll(commandsOf('failover', 'Reset the control store')[0] ?? 'false');
    await onAll('systemctl start cluster');
    await untilReady();
    // This call writes to the control store.
    await vi.waitFor(() => run('m1', revoked), patiently);
    await expectTowns('Bern');
  });

  it('restore a backup after the loss of all machines', async () => {
    for (const command of commandsOf('backups', 'Take a backup')) await run('n2', command);
    await sql('n2', "INSERT INTO towns VALUES ('too late')");
    await onAll('systemctl kill cluster');
    ids = ['n1', 'n2', 'n3'];
    for (const id of ['n1', 'n3']) cpSync(join(hosts.home('n2'), 'monday'), join(hosts.home(id), 'monday'));
    await onAll('rm -r shop');
    const [restore = '', node] = commandsOf('backups', 'Restore');
    await Promise.all(ids.map((id) => run(id, restore.replace('--id n1', `--id ${id}`))));
    for (const id of ids) await start(id, node);
    await untilReady();
    await expectTowns('Bern');
  });

  it('export the database, and import it again', async () => {
    const [exportIt, importIt] = commandsOf('backups', 'Export and import a SQLite file');
    await run('n1', exportIt);
    await sql('n1', 'DROP TABLE towns');
    await run('n1', importIt);
    await sql('n3', "INSERT INTO towns VALUES ('Rome')");
    await expectTowns('Bern Rome');
  });

  it('recover from the loss of two voters', async () => {
    await onAll('systemctl kill cluster');
    const [recover, node] = commandsOf('backups', 'Recover from quorum loss');
    await run('n3', recover);
    for (const id of ids) await start(id, node);
    await untilReady('shop-new');
    await expectTowns('Bern Rome', 'shop-new');
  });

  it('truncate a corrupt log', async () => {
    await onAll('systemctl kill cluster');
    const wal = join(hosts.home('n1'), 'shop/wal');
    const segment = join(wal, readdirSync(wal).toSorted()[0] ?? '');
    writeFileSync(segment, readFileSync(segment).fill(0xff, 100, 110));
    const [check, truncate] = commandsOf('disk-faults', 'Truncate a corrupt log');
    await expect(run('n1', check)).rejects.toThrow('CORRUPT');
    await run('n1', truncate);
    expect(await run('n1', check)).toContain('The WAL is intact.');
  });
});
