import { expect, it } from 'vitest';
import { checkExportSentences } from '../src/export-sentences.ts';
import { plantedWorkspace } from './planted-workspace.ts';

it('reports an undocumented export at its declaration, unless it is internal', () => {
  const { root, plant } = plantedWorkspace();
  for (const name of ['core', 'sim'])
    plant(`packages/${name}/src/index.ts`, '/** It is. */\nexport const a = 1;\n');
  plant(
    'packages/swim/src/names.ts',
    '/** It is. */\nexport const told = 1;\nexport const silent = 2;\nexport const old = 3;\n',
  );
  plant(
    'packages/swim/src/index.ts',
    "export { told, silent } from './names.ts';\nexport {\n  /** @internal */\n  old,\n} from './names.ts';\n",
  );
  expect(checkExportSentences(root)).toEqual(['packages/swim/src/names.ts exports silent without a comment']);
});
