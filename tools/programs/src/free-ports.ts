import { createServer } from 'node:net';

// Linux assigns ephemeral ports from 32768, so a connection could take such a port between its choice and its use.
const [first, last] = [15_000, 32_000];

/**
 * Ports of 127.0.0.1 that are free now, for programs that have to be told theirs.
 * @param span each is the first of this many consecutive free ports.
 */
export async function freePorts(count: number, span = 1): Promise<number[]> {
  const ports = new Set<number>();
  while (ports.size < count) {
    const port = first + span * Math.floor((Math.random() * (last - first)) / span);
    const free = await Promise.all(Array.from({ length: span }, (_, i) => isFree(port + i)));
    if (free.every(Boolean)) ports.add(port);
  }
  return [...ports];
}

const isFree = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
