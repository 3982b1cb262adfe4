/** The HTTP servers of `bench fetch`. Each responds with the path of the request, padded to 1 KiB. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { serveParent } from '@cluster/programs/child';

/** @param delayMs how late it responds; null: it refuses connections. @returns its URL. */
async function listen(delayMs: number | null): Promise<string> {
  const server = createServer({ keepAliveTimeout: 60_000 }, ({ url = '' }, response) => {
    const respond = (): void => void response.end(url.padEnd(1024));
    if (delayMs === 0) respond();
    else setTimeout(respond, delayMs ?? 0);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  if (delayMs === null) await once(server.close(), 'close');
  return `http://127.0.0.1:${port}`;
}

serveParent({ listen });
