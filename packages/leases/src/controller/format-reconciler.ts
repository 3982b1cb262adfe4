/**
 * Raises the control store's format version once every member of the main database's Raft group can read the new format.
 * Transactions wait for that, because they put entries into the Raft log that replicas of an older release cannot apply.
 */
import type { Done } from '@cluster/core';
import { formatRecord } from '../store/keys.ts';
import { commonVersion } from './common-version.ts';
import type { Reconciler, PassReport, ControllerContext } from './reconciler.ts';

export interface FormatReconcilerOptions {
  readonly version: number;
  /** Members of the main database's Raft group. Null if unknown. */
  readonly members: () => readonly string[] | null;
  /** Asks a node for the newest format that it can read. Nodes of an older release answer with an error. */
  readonly versionOf: (node: string, done: Done<number>) => void;
}

const againMs = 1000;

export class FormatReconciler implements Reconciler {
  readonly step = 'load';
  readonly #options: FormatReconcilerOptions;
  /** Members that can all read the new format, according to their last responses. */
  #upgraded: readonly string[] = [];
  #isRequestInFlight = false;

  constructor(options: FormatReconcilerOptions) {
    this.#options = options;
  }

  reconcile(context: ControllerContext, done: Done<PassReport>): void {
    const { members, version } = this.#options;
    const finish = (isDone: boolean): void =>
      done({ ok: true, value: { left: new Set(), ...(isDone ? {} : { againMs }) } });
    const format = context.records.get(formatRecord);
    if (format === undefined || format.value.version >= version) return finish(true);
    const asked = members();
    if (asked === null) return finish(false);
    if (asked.some((node) => !this.#upgraded.includes(node))) {
      // The pass does not wait for the responses, because a member that is down must not delay a failover.
      if (!this.#isRequestInFlight) this.#requestVersions(asked);
      return finish(false);
    }
    const put = formatRecord.put('', { ...format.value, version });
    const change = { if: [{ key: put.key, revision: format.revision }], put: [put], remove: [] };
    context.commit(change, (outcome) => finish(outcome.ok && outcome.value.result === 'committed'));
  }

  #requestVersions(nodes: readonly string[]): void {
    const { version, versionOf } = this.#options;
    this.#isRequestInFlight = true;
    commonVersion(nodes, versionOf, (common) => {
      this.#isRequestInFlight = false;
      this.#upgraded = common >= version ? nodes : [];
    });
  }
}
