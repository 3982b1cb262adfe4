import { handleControl } from './control.ts';
import { controlMessages } from './control-messages.ts';
import type { MessengerComponent } from './ports.ts';

/** Only for 0.10, which neither binds client sessions nor releases their results while a peer rejects these messages. */
export function serveSupportProbes(messenger: Pick<MessengerComponent, 'handle'>): void {
  for (const probe of [controlMessages.boundSessionSupport, controlMessages.releaseSupport])
    handleControl(messenger, probe, () => undefined);
}
