import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { silentLogger } from '@cluster/core';
import { type RemovedName, removedFrom, removedNames } from '@cluster/core/support';
import { ClusterNetworkManager, settings } from '@cluster/manager/node';
import type { StateMachine } from '@cluster/raft';
import { startRaft } from '@cluster/raft/node';
import { sqlite } from '@cluster/sql';
import { afterAll, describe, expect, it } from 'vitest';
import { runCli } from '../src/node/program.ts';

const directory = mkdtempSync(join(tmpdir(), 'cluster-removed-'));
afterAll(() => rmSync(directory, { recursive: true }));

const lastPart = (key: string): string => key.split('.').at(-1) as string;
const variableOf = (key: string): string =>
  `CLUSTER_${key.replaceAll(/(?<=[a-z])(?=[A-Z])|\./g, '_').toUpperCase()}`;
const nested = (key: string): Record<string, unknown> =>
  key.split('.').reduceRight<unknown>((value, name) => ({ [name]: value }), 1) as Record<string, unknown>;

/** What the error must say. */
const refusal = (removed: RemovedName, spell = (key: string): string => key): string =>
  'use' in removed
    ? `${spell(removed.name)} was renamed to ${spell(removed.name.replace(/[^.]+$/, removed.use))}`
    : `${spell(removed.name)} was removed: ${removed.step}`;

function fileWith(content: unknown): string {
  const path = join(directory, 'config.json');
  writeFileSync(path, JSON.stringify(content));
  return path;
}

async function cluster(...args: readonly string[]): Promise<{ code: number; said: string }> {
  let said = '';
  const say = (text: string): void => void (said += text);
  return { code: await runCli(args, { out: say, err: say, terminal: null, colour: false }), said };
}

const create = (options: object): Promise<unknown> =>
  ClusterNetworkManager.create({ inMemory: true, logger: silentLogger, ...options });

describe.each(removedFrom('create()'))('the setting $name', (removed) => {
  const { name } = removed;

  it('is refused by create()', async () => {
    await expect(create(nested(name))).rejects.toThrow(refusal(removed, lastPart));
  });

  it('is refused in a config file', async () => {
    expect(await cluster('config', '--config', fileWith(nested(name)))).toEqual({
      code: 2,
      said: expect.stringContaining(refusal(removed)),
    });
  });

  it.each(['', '_FILE'])('is refused as an environment variable%s', async (suffix) => {
    const env = { [variableOf(name) + suffix]: '1' };
    await expect(settings({ env })).rejects.toThrow(refusal(removed, variableOf));
  });

  it('is refused in the options of settings()', async () => {
    await expect(settings({ env: {}, options: { [name]: '1' } })).rejects.toThrow(refusal(removed));
  });
});

it.each(removedFrom('create()').filter((one) => 'use' in one))(
  '$use, the new name of $name, is a setting',
  async ({ name, use }) => {
    const variable = variableOf(name.replace(/[^.]+$/, use));
    expect(await settings({ env: { [variable]: '1' } })).not.toEqual({});
  },
);

it('refuses a removed setting in a section that an environment variable gives as JSON', async () => {
  await expect(settings({ env: { CLUSTER_RAFT: '{"rests":true}' } })).rejects.toThrow(
    'In CLUSTER_RAFT: raft.rests was renamed to raft.quiesce.',
  );
});

it('leaves a removed name to a program that declares it as its own setting', async () => {
  const own = await settings({ env: { CLUSTER_SPARE_MS: '7' }, extra: { spareMs: 'number' } });
  expect(own).toEqual({ spareMs: 7 });
});

const isFlag = ({ of }: RemovedName): boolean => of.startsWith('cluster ');

it.each(removedNames.filter(isFlag))('$of refuses the flag $name', async (removed) => {
  const command = removed.of.slice('cluster '.length);
  for (const args of [
    [removed.name, 'x'],
    ['x', removed.name],
  ])
    expect(await cluster(command, ...args)).toEqual({
      code: 2,
      said: expect.stringContaining(refusal(removed)),
    });
  const { said: help } = await cluster(command, '--help');
  expect(help).not.toContain(removed.name);
  expect(help).toContain('use' in removed ? removed.use : command);
});

const unused = (): never => expect.unreachable();

const portWith = (members: object): StateMachine => ({ restore: unused, apply: unused, ...members });

const databaseWith = (members: object): object => ({
  stateMachine: portWith(members),
  classify: unused,
  read: unused,
  encodeWrite: unused,
  decodeResult: unused,
});

/** For each other owner in the table, the ways in which a program passes it these members. */
const calls: Readonly<Record<string, readonly ((members: object) => unknown)[]>> = {
  'sqlite()': [(members) => sqlite({ dir: directory, ...members })],
  stateMachine: [
    (members) => create({ stateMachine: portWith(members) }),
    (members) => create({ database: databaseWith(members) }),
    (members) =>
      create({
        database: databaseWith({}),
        shards: [{ name: 'a', group: 3, database: databaseWith(members) }],
      }),
    (members) =>
      startRaft({ nodeId: 'a', voters: ['a'], dataDir: directory }, { stateMachine: portWith(members) }),
  ],
};

// The balancer's own tests cover `hedge()`.
it.each(removedNames.filter((one) => !['create()', 'hedge()'].includes(one.of) && !isFlag(one)))(
  '$of refuses $name',
  async (removed) => {
    expect(calls).toHaveProperty([removed.of]);
    for (const call of calls[removed.of] ?? [])
      await expect(Promise.try(call, nested(removed.name))).rejects.toThrow(refusal(removed, lastPart));
  },
);
