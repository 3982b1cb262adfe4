// Reads long results with the last release while the GC runs.
import { runFuzz } from '@cluster/fuzz';
import { sqlTargetWith } from '../src/targets/sql.ts';
import { releasedVersion, today } from '../src/targets/sql-version.ts';

const { sqlite = today.sqlite } = (await releasedVersion()) ?? {};
console.log('reading');
const target = sqlTargetWith({ ...today, sqlite }, { readRows: 1, collect: 1 });
const { failures } = await runFuzz([target], { inputs: 1000, seed: 1 });
console.log(failures);
