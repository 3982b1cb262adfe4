// Prints the twenty slowest test files, from the output files of `--durations` in the given directory.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const directory = process.argv[2];
/** @type {{ file: string, ms: number }[]} */
const durations = readdirSync(directory)
  .filter((name) => name.endsWith('.json'))
  .flatMap((name) => JSON.parse(readFileSync(join(directory, name), 'utf8')));

if (durations.length > 0) process.stdout.write('\nslowest test files:\n');
for (const { file, ms } of durations.toSorted((a, b) => b.ms - a.ms).slice(0, 20))
  process.stdout.write(`${(ms / 1000).toFixed(0).padStart(5)} s  ${file}\n`);
