/** The first command of version 5 corrects the views of an earlier release: see `stored-groups.ts`. This writes one, if nothing else does. */
import type { Database } from '@cluster/transactions';
import type { IndexCheck, IndexCheckHost } from '@cluster/transactions/support';
import { predates, supports } from '../../command-version.ts';

export class StoredViews implements IndexCheck {
  readonly #database: Required<Pick<Database, 'read' | 'rules'>>;
  #isOld = false;

  constructor(database: Required<Pick<Database, 'read' | 'rules'>>) {
    this.#database = database;
  }

  /** @param version the highest that the data has applied. */
  opened(version: number, isEmpty: boolean): void {
    this.#isOld = !isEmpty && predates(version, 'sortedGroups');
  }

  isDue(): boolean {
    return this.#isOld && supports(this.#database.rules.current(), 'sortedGroups');
  }

  async run(host: IndexCheckHost): Promise<void> {
    const { signal } = host;
    if (!this.isDue()) return;
    // A late read must not open the files again.
    signal.throwIfAborted();
    const find = "SELECT 1 FROM sqlite_schema WHERE type = 'view' AND sql LIKE '%group%' LIMIT 1";
    if ((await this.#database.read(find, [], signal)).rows.length > 0) await host.write('SELECT 1');
    this.#isOld = false;
  }
}
