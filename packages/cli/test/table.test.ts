import { expect, it } from 'vitest';
import { renderJson, renderTable } from '../src/node/table.ts';

const hostile = 'a\u001b[2J\n| forged\u009b1A\u202e';

it('shows row and column names, and escapes terminal control characters in them', () => {
  expect(renderTable(['n', hostile], [[1, hostile]]).split('\n')).toEqual([
    'n  a\\u001b[2J\\u000a| forged\\u009b1A\\u202e',
    `-  ${'-'.repeat(38)}`,
    '1  a\\u001b[2J\\u000a| forged\\u009b1A\\u202e',
    '',
  ]);
  const line = renderJson({ rows: [[hostile]] });
  expect(line).toBe('{"rows":[["a\\u001b[2J\\n| forged\\u009b1A\\u202e"]]}\n');
  expect(JSON.parse(line)).toEqual({ rows: [[hostile]] });
});
