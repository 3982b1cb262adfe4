/** The type of the message that carries a request. */
import { hasExtras } from '@cluster/sessions/support';
import { controlTypeIds } from './control-messages.ts';

export const typeOf = (bytes: Uint8Array): number =>
  hasExtras(bytes) ? controlTypeIds.sessionRequest : controlTypeIds.sessionCall;
