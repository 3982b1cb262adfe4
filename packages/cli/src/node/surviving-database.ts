/** Opens the SQL database of a stopped node for `cluster recover`. SQLite writes to what it opens, so it gets a copy. */
import { constants, existsSync } from 'node:fs';
import { copyFile, mkdir, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ClusterError } from '@cluster/core';
import type { SurvivingStateMachine } from '@cluster/raft/node';

const fileName = 'data.db';

/**
 * @param places the directories in which to look for the database.
 * @param scratch a directory for the copy, which is removed afterwards.
 */
export async function openSurvivingDatabase(
  places: readonly string[],
  scratch: string,
): Promise<SurvivingStateMachine> {
  const source = places.find((place) => existsSync(join(place, fileName)));
  if (source === undefined) throw noDatabase(places);
  await mkdir(scratch, { mode: 0o700 });
  for (const name of await readdir(source)) {
    if (name.startsWith(fileName) && !name.endsWith('-shm') && !name.includes('.image-'))
      await copyFile(join(source, name), join(scratch, name), constants.COPYFILE_FICLONE);
  }
  const { sqlite } = await import('@cluster/sql');
  const database = sqlite({ dir: scratch });
  return {
    stateMachine: database.stateMachine,
    close: async () => {
      await database.released();
      await rm(scratch, { recursive: true });
    },
  };
}

const noDatabase = (places: readonly string[]): ClusterError =>
  new ClusterError({
    code: 'CLI_USAGE',
    fault: 'caller',
    message: `The Raft log has been compacted, and there is no ${fileName} in ${places.join(' or ')}.`,
    advice:
      'Pass the database directory with --databases. Your own database needs your code: call recoverLogs() of @cluster/raft/node with `openStateMachine`, as docs/examples/leveldb/recover.ts does.',
  });
