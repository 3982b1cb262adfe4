/** `cluster restore` and `cluster recover` work on real directories, which are copied from and to simulated disks. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import type { Deployment } from './deployment.ts';
import { invariants } from './invariants.ts';
import { type Machine, namesOf } from './machine.ts';
import { copyDatabases, shardFile } from './node-process.ts';

type Disk = Machine['disk'];

function loadDisk(disk: Disk, directory: string): void {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((one) =>
    one.isFile(),
  );
  for (const path of files.map(({ name, parentPath }) => join(parentPath, name)).toSorted())
    disk.writeFile(relative(directory, path), readFileSync(path));
}

function saveDisk(disk: Disk, directory: string): void {
  for (const [path, bytes] of disk.readFiles()) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), bytes);
  }
}

/** The databases whose SQLite files count. Those of a counted shard do only as long as the simulated disk has its file. */
const databasesOn = ({ databases, replicas }: Deployment, { names }: Disk): Deployment['databases'] =>
  databases.filter(({ group }) => replicas === null || group === 0 || names.get(shardFile(group)));

/** Replaces the disk of a machine by the data directory that a command writes. */
async function writeDisk(
  deployment: Deployment,
  machine: Machine,
  invariant: string,
  command: (dataDir: string) => readonly string[],
): Promise<void> {
  const dataDir = deployment.newDirectory();
  await deployment.shell.runOffline(invariant, ...command(dataDir), '--id', machine.name);
  machine.wipe();
  loadDisk(machine.disk, dataDir);
  if (deployment.replicas !== null) machine.disk.database = dataDir;
}

/** @param hosts those of placed shards. */
export const restoreTo = (
  deployment: Deployment,
  machine: Machine,
  { file }: { readonly file: string },
  voters: readonly Machine[],
  hosts?: readonly Machine[],
): Promise<void> =>
  writeDisk(deployment, machine, invariants.backupWorks, (dataDir) => [
    'restore',
    file,
    dataDir,
    '--voters',
    namesOf(voters).join(),
    ...(hosts === undefined ? [] : ['--hosts', namesOf(hosts).join()]),
  ]);

/** Recovers a stopped machine from its own disk. */
export function recover(deployment: Deployment, machine: Machine, ...flags: string[]): Promise<void> {
  const { databases } = deployment;
  const source = deployment.newDirectory();
  saveDisk(machine.disk, source);
  if (deployment.mix.database === 'sqlite') {
    for (const { name } of databasesOn(deployment, machine.disk))
      copyDatabases(join(machine.databaseDirectory ?? '', name), join(source, name));
    // On a real disk, the node writes this file at its start.
    writeFileSync(
      join(source, 'databases.json'),
      JSON.stringify(Object.fromEntries(databases.map(({ group, name }) => [group, name]))),
    );
  }
  return writeDisk(deployment, machine, invariants.recoveryComplete, (dataDir) => [
    'recover',
    source,
    '--to',
    dataDir,
    ...flags,
  ]);
}
