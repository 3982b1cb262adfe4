import { expect, it } from 'vitest';
import { countsIn } from '../src/counts.ts';
import { runProgram, toolPath } from '../src/subprocess.ts';
import { fixedSeedsTag, parseSeedShift, seedShiftVariable } from '../src/test-setup/seed-shift.ts';
import { workspaceRoot } from '../src/workspace.ts';
import { plantedWorkspace } from './planted-workspace.ts';

const source = (path: string): string => JSON.stringify(`${workspaceRoot()}/${path}`);

const preamble = `import { expect, it } from 'vitest';
import { readConfigureGlobal } from 'fast-check';
import { Prng } from ${source('packages/core/src/prng.ts')};
function shiftOf(generator) {
  return [0, 5].find((shift) => {
    const plain = generator.fromState([1 + shift, 0x811c9dc5 | 0, 0, 1]);
    for (let i = 0; i < 15; i++) plain.u32();
    return plain.u32() === generator.fromSeed(1).u32();
  });
}
const shifts = () => [shiftOf(Prng), readConfigureGlobal().seed - 1];
const atLoad = shifts();
`;

const shifted = `${preamble}import { bundle } from ${source('tools/programs/src/bundle.ts')};
it('is exempt', { tags: ['${fixedSeedsTag}'] }, () => expect(shifts()).toEqual([0, 0]));
it('is shifted', () => expect([...atLoad, ...shifts()]).toEqual([5, 5, 5, 5]));
it('is shifted in a bundle', async () => {
  const { prng } = await bundle({ programs: { prng: ${source('packages/core/src/prng.ts')} }, outdir: import.meta.dirname });
  expect(shiftOf((await import(prng)).Prng)).toBe(5);
});
it('fails (always)', () => expect(1).toBe(2));
`;
// In two parts, or vitest would take the tag for one of this file.
const exempt = `// ${['@module', 'tag'].join('-')} ${fixedSeedsTag}
${preamble}it('is exempt', () => expect([...atLoad, ...shifts()]).toEqual([0, 0, 0, 0]));
`;

it('shifts all seeds except those of tagged tests, and prints how to repeat a failure', async () => {
  const { root, plant } = plantedWorkspace();
  plant('vitest.config.ts', `export { default } from ${source('vitest.config.ts')};\n`);
  for (const [name, text] of Object.entries({ a: shifted, b: exempt, c: shifted }))
    plant(`packages/swim/test/${name}.test.ts`, text);
  const { output } = await runProgram(toolPath(root, 'vitest'), ['run', '--project=unit', '--maxWorkers=1'], {
    cwd: root,
    env: { [seedShiftVariable]: '5' },
  });
  expect(output).toContain(
    String.raw`repeat: TEST_SEED_SHIFT=5 pnpm test --no-check packages/swim/test/a.test.ts -t 'fails \(always\)'`,
  );
  expect({ ...countsIn(output), output }).toMatchObject({ passed: 7, failed: 2 });
});

it.each(['x', '-1', '1.5', '4294967296'])('rejects the shift %s', (value) => {
  expect(() => parseSeedShift(value)).toThrow('TEST_SEED_SHIFT must be an integer');
});
