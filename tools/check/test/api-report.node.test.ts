import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { apiReport } from '../src/api-report/api-report.ts';
import { compareGenerated, writeGenerated } from '../src/generated.ts';
import { workspaceRoot } from '../src/workspace.ts';
import { plantedWorkspace } from './planted-workspace.ts';

const index = `
import * as z from 'zod';
export { ring } from './bell.ts';
export const swimConfigSchema = z.strictObject({ periodMs: z.number().max(9).default(5) });
`;

const bell = (times: number, prose: string): string => `
interface Options {
  /** ${prose} Default: ${times}. */
  readonly times?: number;
}
interface Unused {}
/** ${prose} */
export const ring = (options: Options) => [options.times];
`;

it('reports inferred and unexported types, defaults and error codes, and ignores prose', async () => {
  const { root, plant } = plantedWorkspace();
  plant('packages/swim/src/index.ts', index);
  plant('packages/swim/src/error-codes.ts', `export const swimErrors = { SWIM_DEAF: 'Nothing was heard.' };`);
  plant('packages/swim/src/bell.ts', bell(1, 'Rings.'));
  await writeGenerated(root, apiReport);
  const report = readFileSync(join(root, 'api/swim.txt'), 'utf8');
  expect(report).toContain('periodMs: number (… 9) = 5');
  expect(report).toContain('## Error codes\n\nSWIM_DEAF\n');
  expect(report).toContain('const ring: (options: Options) => (number | undefined)[];');
  expect(report).toContain('interface Options {\n    readonly times?: number; // Default: 1\n}');
  expect(report).not.toContain('Unused');

  plant('packages/swim/src/bell.ts', bell(1, 'Sounds.'));
  expect(await compareGenerated(root, apiReport)).toEqual([]);
  plant('packages/swim/src/bell.ts', bell(2, 'Sounds.'));
  expect(await compareGenerated(root, apiReport)).toEqual([{ file: 'api/swim.txt', problem: 'stale' }]);
});

it('reads defaults from the code, whatever the comments say', async () => {
  const { root, plant } = plantedWorkspace();
  plant(
    'packages/swim/src/defaults.ts',
    `export const bellDefaults = { tone: 'low', volume: 2 * 4 } as const;`,
  );
  plant(
    'packages/swim/src/index.ts',
    `import { bellDefaults } from './defaults.ts';
export { bellDefaults as old } from './defaults.ts';
const minuteMs = 60 * 1000;
const defaults = { echo: true };
/** Default: high, once, for a second. */
export interface Options { tone?: string; times?: number; forMs?: number; echo?: boolean }
export const ring = ({ tone = bellDefaults.tone, times: count = 3, ...rest }: Options) =>
  [tone, count, rest.forMs ?? minuteMs, { ...defaults, ...rest }].length;`,
  );
  await writeGenerated(root, apiReport);
  const report = readFileSync(join(root, 'api/swim.txt'), 'utf8');
  expect(report).toContain('## Defaults\n\nbellDefaults.tone = "low"\nbellDefaults.volume = 8\n');
  expect(report).toContain(`code\n\necho = true\nforMs = 60 * 1000\ntimes = 3\ntone = 'low'\n`);
  expect(report).toContain('\nold = bellDefaults\n');
});

it('reports flags, metrics, machines, and the defaults of the database and the manager', () => {
  const report = (name: string): string => readFileSync(join(workspaceRoot(), `api/${name}.txt`), 'utf8');
  expect(report('cli')).toContain('\nnode --bind <address>\n');
  expect(report('lab')).toMatch(/^step --/m);
  expect(report('swim')).toContain('\ncluster_ack_count_total');
  expect(report('raft')).toMatch(/^raft\.role: .*\bleader\b/m);
  expect(report('sql')).toContain('\nconnectionDefaults.consistency = "linearizable"\n');
  expect(report('manager')).toContain('\ncomponentDefaults.raft.applyEveryMs = 10\n');
});

it('@cluster/manager/node exports the types that the methods of its classes take and return', () => {
  const report = readFileSync(join(workspaceRoot(), 'api/manager.txt'), 'utf8');
  const exported: readonly string[] =
    /^## @cluster\/manager\/node\n([^#]*)/m.exec(report)?.[1]?.match(/^\w+/gm) ?? [];
  const classes =
    report.match(/^class (?:Portable|Cluster(?:Network)?)(?:Manager|Client) [\s\S]*?^\}/gm) ?? [];
  const members = classes.join('\n').replaceAll(/^class .*|^ +constructor\(.*| \/\/ .*/gm, '');
  const named = new Set(members.match(/\b[A-Z]\w+/g));
  expect(named).toContain('NodeInfo');
  const builtIn = /^(?:Async\w+|Omit|Pick|Record)$/;
  const typeParameters = ['Row', 'Summary'];
  const lacking = [...named].filter(
    (name) =>
      !exported.includes(name) &&
      !(name in globalThis) &&
      !builtIn.test(name) &&
      !typeParameters.includes(name),
  );
  expect(lacking).toEqual([]);
});
