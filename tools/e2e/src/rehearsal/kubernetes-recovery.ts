/** Runs the commands of the Kubernetes recovery guide, as they are written: a restore, and then a recovery from one volume. */
import { readFile } from 'node:fs/promises';
import { dataOf } from './container.ts';
import type { ControlPlane } from './control-plane.ts';

const sql = (pod: string, statement: string): string =>
  `kubectl exec ${pod} -- cluster sql --csv "${statement}"`;
const insert = (text: string): string => sql('db-2', `INSERT INTO notes VALUES ('${text}')`);

/** @returns the failed checks. */
export async function rehearseRecovery(
  control: ControlPlane,
  guide: string,
  say: (line: string) => void,
): Promise<readonly string[]> {
  const sections = (await readFile(guide, 'utf8')).split(/^##+ /m);
  const step = (heading: string): readonly string[] => {
    const blocks = sections.find((text) => text.startsWith(heading))?.match(/(?<=^```sh\n).*?(?=^```)/gms);
    if (!blocks) throw new Error(`${guide} has no commands under "${heading}"`);
    return blocks;
  };
  const [stop = '', ...sleep] = step('1.');
  const finish = ['3.', '4.', '5.'].flatMap(step);
  const failures: string[] = [];
  const expectNotes = async (expected: string): Promise<void> => {
    await control.shell(
      "until kubectl exec db-0 -- cluster status | grep 'any one voter'; do [ $SECONDS -lt 120 ]; sleep 2; done",
    );
    for (const pod of ['db-0', 'db-1', 'db-2']) {
      const output = await control.shell(sql(pod, 'SELECT text FROM notes ORDER BY rowid'));
      const found = output.trim().split(/\s+/).slice(1).join();
      if (found !== expected) failures.push(`${pod} has the rows "${found}" instead of "${expected}"`);
    }
  };

  say('a backup is restored');
  await control.shell(
    sql('db-2', 'CREATE TABLE notes (text)'),
    insert('saved'),
    ...step('Take a backup'),
    insert('unsaved'),
  );
  await control.shell(stop, ...sleep, ...step('Either restore'), ...finish, insert('restored'));
  await expectNotes('saved,restored');

  say('db-0 and db-1 lose their volumes, and the cluster is recovered from db-2');
  const loss = `rm -r ${dataOf('db-0')} ${dataOf('db-1')}`;
  await control.shell(stop, loss, ...sleep, ...step('Or recover'), ...finish, insert('recovered'));
  await expectNotes('saved,restored,recovered');
  return failures;
}
