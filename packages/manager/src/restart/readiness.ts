/** Requests the readiness of a restarted node. */
import { decodeJson } from '@cluster/core';
import * as z from 'zod';
import { isUnknownType } from '../errors.ts';
import { requestControl } from '../messaging/control.ts';
import { controlMessages } from '../messaging/control-messages.ts';
import type { MessengerComponent, SendOptions } from '../messaging/ports.ts';

/** The part of a node's health report that a rolling restart reads. */
const readinessSchema = z.object({ ready: z.boolean(), reasons: z.array(z.string()) });
const accepted = { expected: 'node health report', bytesMax: 64 * 1024 };

/** Why the node is not ready. Null if it is, or if its release does not report readiness. */
export async function readinessProblem(
  messenger: Pick<MessengerComponent, 'request'>,
  node: string,
  options: SendOptions,
): Promise<string | null> {
  try {
    const bytes = await requestControl(
      messenger,
      node,
      controlMessages.nodeHealth,
      new Uint8Array(0),
      options,
    );
    const { ready, reasons } = decodeJson(readinessSchema, bytes, accepted);
    return ready ? null : reasons.join('; ');
  } catch (error) {
    if (isUnknownType(error)) return null;
    throw error;
  }
}
