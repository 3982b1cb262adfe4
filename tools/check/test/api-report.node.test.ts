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
export const swimErrors = { SWIM_DEAF: 'Nothing was heard.' };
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

it('reports the flags of the commands', () => {
  const report = (name: string): string => readFileSync(join(workspaceRoot(), `api/${name}.txt`), 'utf8');
  expect(report('cli')).toContain('\nnode --bind <address>\n');
  expect(report('lab')).toMatch(/^step --/m);
});
