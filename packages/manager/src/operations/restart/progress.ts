/** The progress of a rolling restart, as its record shows it. */
import type { RestartRecord } from '@cluster/leases/support';
import type { RestartProgress } from '../../base/types.ts';

export const progressOf = ({ step, node, done, order, halted }: RestartRecord): RestartProgress => ({
  step: halted === null ? (step as RestartProgress['step']) : 'halted',
  nodeId: node,
  done,
  left: order.filter((id) => !done.includes(id)),
});
