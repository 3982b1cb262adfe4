/** Requests the readiness of a restarted node. */
import { isUnknownType } from '../errors.ts';
import { requestControl } from '../messaging/control.ts';
import { controlMessages } from '../messaging/control-messages.ts';
import type { MessengerComponent, SendOptions } from '../messaging/ports.ts';

/** Why the node is not ready. Null if it is, or if its release does not report readiness. */
export async function readinessProblem(
  messenger: Pick<MessengerComponent, 'request'>,
  node: string,
  options: SendOptions,
): Promise<string | null> {
  try {
    const { ready, reasons } = await requestControl(
      messenger,
      node,
      controlMessages.nodeHealth,
      undefined,
      options,
    );
    return ready ? null : reasons.join('; ');
  } catch (error) {
    if (isUnknownType(error)) return null;
    throw error;
  }
}
