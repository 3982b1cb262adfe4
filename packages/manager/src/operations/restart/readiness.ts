/** Requests the readiness of a restarted node. */
import { controlMessages } from '../../network/messaging/control-messages.ts';
import { requestControl } from '../../network/messaging/control.ts';
import type { MessengerComponent, SendOptions } from '../../network/messaging/ports.ts';

/** Why the node is not ready. Null if it is. */
export async function readinessProblem(
  messenger: Pick<MessengerComponent, 'request'>,
  node: string,
  options: SendOptions,
): Promise<string | null> {
  const { ready, reasons } = await requestControl(
    messenger,
    node,
    controlMessages.nodeHealth,
    undefined,
    options,
  );
  return ready ? null : reasons.join('; ');
}
