import { expect, it } from 'vitest';
import { checkErrorCodes } from '../src/error-codes.ts';
import { plantedWorkspace } from './planted-workspace.ts';

it('finds codes that are thrown but not listed, and codes that are listed but never thrown', async () => {
  const { root, plant } = plantedWorkspace();
  plant(
    'packages/swim/src/error-codes.ts',
    "export const swimErrors = { SWIM_AB: 'It is.', SWIM_BC: 'It was.' };\n",
  );
  plant('packages/swim/src/errors.ts', "export const thrown = ['SWIM_AB', 'SWIM_C_D'];\n");
  expect(await checkErrorCodes(root)).toEqual([
    'packages/swim/src/error-codes.ts lacks SWIM_C_D',
    'packages/swim/src/error-codes.ts lists SWIM_BC, which nothing throws',
  ]);
});
