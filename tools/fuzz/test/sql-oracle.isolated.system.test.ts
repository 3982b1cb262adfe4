import { spawnSync } from 'node:child_process';
import { runFuzz } from '@cluster/fuzz';
import { describe, expect, it } from 'vitest';
import { sqlOracleTarget, sqlOracleTargetWith } from '../src/targets/sql-oracle.ts';
import { releasedVersion, type SqlVersion } from '../src/targets/sql-version.ts';

const isMissing = process.env['CI'] !== 'true' && spawnSync('sqlite3', ['--version']).error !== undefined;
const released = await releasedVersion();
const options = { inputs: 150, seed: 1, inputMsMax: 50_000, failuresMax: 150 };

describe.skipIf(isMissing)(
  'compared with sqlite3 (skipped if it is not installed)',
  { timeout: 240_000 },
  () => {
    it('subqueries and paging have the same results', async () => {
      const { failures, targets } = await runFuzz([sqlOracleTarget], options);
      expect(failures).toEqual([]);
      expect(targets[0]?.reached?.['writesWithChanges']).toBeGreaterThan(options.inputs);
    });

    it.skipIf(released === null)(
      'SQLite 3.53.0 applies OFFSET wrongly after EXISTS, in reads and in writes',
      { tags: 'night' },
      async () => {
        const { failures } = await runFuzz([sqlOracleTargetWith(released as SqlVersion)], options);
        const statements = failures.map(({ problem }) => problem.split(' returns [')[0]);
        expect(statements).toContainEqual(expect.stringMatching(/^SELECT .* EXISTS .* OFFSET [1-3]$/));
        expect(statements).toContainEqual(
          expect.stringMatching(/^DELETE .*id (?:NOT )?IN .* EXISTS .* OFFSET [1-3]\)$/),
        );
      },
    );
  },
);
