// SQLLOGICTEST_DIR names a directory with `.test` files of SQLite's sqllogictest corpus, which is not in this repository.
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { SqlLogicTest } from '../src/differential/sqllogictest.ts';

const directory = process.env['SQLLOGICTEST_DIR'] ?? '';
const files = directory === '' ? [] : readdirSync(directory, { recursive: true, encoding: 'utf8' });

describe.skipIf(directory === '')('sqllogictest', () => {
  let runner: SqlLogicTest;
  beforeAll(async () => void (runner = await SqlLogicTest.start()), 120_000);
  afterAll(() => runner.close());

  it.each(files.filter((file) => file.endsWith('.test')))(
    '%s has the results of plain SQLite',
    async (file) => {
      const { failures, ...counts } = await runner.run(join(directory, file));
      console.log(file, counts, failures);
      // Temporary views that outlast their transaction are a listed difference.
      expect(failures).toHaveLength(file.endsWith('slt_lang_createview.test') ? 4 : 0);
    },
    3_600_000,
  );
});
