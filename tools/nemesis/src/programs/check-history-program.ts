/**
 * `check-history HISTORY [COUNTERS [EVIDENCE]]`: checks a run from its files alone, in an independent process. Prints one line of
 * JSON. Exit code 0: no violation; 1: a violation; 2: a file cannot be read.
 */
import { readFileSync } from 'node:fs';
import { describeError } from '@cluster/core/support';
import { type HistoryReport, objectionsTo, reportOn } from '../history/report.ts';

const [history, ...others] = process.argv.slice(2);

function report(): HistoryReport | null {
  try {
    if (history === undefined) throw new Error('Missing argument: a history file.');
    const [counters = null, evidence = null] = others.map((file) => readFileSync(file, 'utf8'));
    return reportOn(readFileSync(history, 'utf8'), counters, { evidence, nowMs: () => performance.now() });
  } catch (error) {
    process.stderr.write(`${describeError(error)}\n`);
    return null;
  }
}

const found = report();
if (found !== null) process.stdout.write(`${JSON.stringify(found)}\n`);
process.exitCode = found === null ? 2 : objectionsTo(found).length === 0 ? 0 : 1;
