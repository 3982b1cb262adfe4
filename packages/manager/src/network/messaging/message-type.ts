/** The type of the message that carries a request. Nodes before 0.3 know only requests without extras. */
import { hasExtras } from '@cluster/sessions';
import { controlTypeIds } from './control-messages.ts';

export const typeOf = (bytes: Uint8Array): number =>
  hasExtras(bytes) ? controlTypeIds.sessionRequest : controlTypeIds.sessionCall;
