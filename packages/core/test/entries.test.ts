import { expect, test } from 'vitest';
import * as main from '../src/index.ts';

test('the main entry gains no helper, because each would become released API', () => {
  // A helper for the other packages goes into `support.ts`. Raise this number only for something that users need.
  expect(Object.keys(main)).toHaveLength(28);
});
