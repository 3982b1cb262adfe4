/** Requests the readiness of a restarted node. */
import { controlMessages } from '../../network/messaging/control-messages.ts';
import { orThrow, tryControl } from '../../network/messaging/peer-support.ts';
import type { MessengerComponent, SendOptions } from '../../network/messaging/ports.ts';

/** Why the node is not ready. Null if it is, or if it does not report readiness, as before 0.3. */
export async function readinessProblem(
  messenger: Pick<MessengerComponent, 'request'>,
  node: string,
  options: SendOptions,
): Promise<string | null> {
  const reply = await tryControl(messenger, node, controlMessages.nodeHealth, undefined, options);
  if (reply.type === 'undetermined') return null;
  const { ready, reasons } = orThrow(reply);
  return ready ? null : reasons.join('; ');
}
