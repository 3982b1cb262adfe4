import { expect, it } from 'vitest';
import { checkUndefinedOptions } from '../src/undefined-options.ts';
import { plantedWorkspace } from './planted-workspace.ts';

const source = `export interface Options {
  readonly fine?: number | undefined;
  readonly nested?: { readonly strict?: number } | undefined;
}
interface Report { readonly note?: string }
declare function send(options: Options): Report;
export class Bell {
  ring(options: Options): Report {
    return send({ fine: 1, ...options });
  }
}
`;

it('finds an option that refuses undefined, and a spread that overwrites a default, and ignores results', () => {
  const { root, plant } = plantedWorkspace();
  plant('packages/swim/src/index.ts', source);
  expect(checkUndefinedOptions(root)).toEqual([
    'packages/swim/src/index.ts:3 the option strict refuses undefined',
    'packages/swim/src/index.ts:9 an undefined fine overwrites the value before it',
  ]);
});
