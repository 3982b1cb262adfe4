/** Raises the format of a control store that an earlier release has created. Nodes of 0.10 run no transaction on the main database before that. */
import { baselineFormat, formatRecord } from '../store/keys.ts';
import type { Reconciler } from './reconciler.ts';

const againMs = 1000;

export const formatReconciler: Reconciler = {
  step: 'load',
  reconcile(context, done) {
    const finish = (isDone: boolean): void =>
      done({ ok: true, value: { left: new Set(), ...(isDone ? {} : { againMs }) } });
    const format = context.records.get(formatRecord);
    if (format === undefined || format.value.version >= baselineFormat) return finish(true);
    const put = formatRecord.put('', { ...format.value, version: baselineFormat });
    const change = { if: [{ key: put.key, revision: format.revision }], put: [put], remove: [] };
    context.commit(change, (outcome) => finish(outcome.ok && outcome.value.result === 'committed'));
  },
};
