import type { ListenOptions } from 'node:net';
import type { Address } from '../ports.ts';

/**
 * The options of `server.listen()` for an address. `::` means all interfaces, of IPv4 too: without a host, Node falls back to `0.0.0.0` on
 * a kernel without IPv6. Under node:cluster, a listener that is not exclusive would be shared with the other workers.
 */
export const listenOptions = ({ host, port }: Address): ListenOptions => ({
  ...(host !== '::' && { host }),
  port,
  exclusive: true,
});
