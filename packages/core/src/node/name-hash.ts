/** The keyed hash that a redacted trace has in place of a name. The key is in no trace. */
import { createHmac, randomBytes } from 'node:crypto';
import type { HashName } from '../tracing/redact-values.ts';

let processSecret: string | undefined;

/** @param secret nodes that share it have the same hashes. Default: a random one for this process. */
export function nameHash(secret = (processSecret ??= randomBytes(32).toString('base64'))): HashName {
  const key = createHmac('sha256', secret).update('cluster trace names').digest();
  return (name) => `#${createHmac('sha256', key).update(name).digest('hex').slice(0, 12)}`;
}
