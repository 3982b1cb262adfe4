/** Logs the state changes of endpoints. */
import type { Logger } from '@cluster/core';

const messages: Readonly<Record<string, string>> = {
  Ejected: 'endpoint ejected',
  EjectionRefused: 'failing endpoint not ejected: the others fail too, or cannot carry its load',
  Probing: 'probing endpoint',
  Restored: 'endpoint restored',
  Draining: 'draining endpoint',
  HotspotDetected: 'hot spot detected',
  HotspotCleared: 'hot spot cleared',
};

/** Keys and session IDs are the application's data, so they are left out. */
export function logEvent(logger: Logger, event: { readonly type: string }): void {
  const message = messages[event.type];
  if (message === undefined) return;
  const fields = Object.entries(event).filter(([name]) => name !== 'type' && name !== 'keys');
  logger.log('info', message, { event: event.type, ...Object.fromEntries(fields) });
}
