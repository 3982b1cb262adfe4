// Sends each HTTP request to the next node that accepts a connection. It is a process of its own, because the native libSQL client blocks
// its thread.
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';

process.on('disconnect', () => process.exit());
const urls = process.argv.slice(2);
let next = 0;

function forward(incoming: IncomingMessage, body: Buffer, response: ServerResponse, triesLeft: number): void {
  const { method, headers, url } = incoming;
  request(new URL(url ?? '/', urls[next++ % urls.length]), { method, headers, agent: false }, (answer) =>
    answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
  )
    .on('error', ({ code }: NodeJS.ErrnoException) => {
      if (code === 'ECONNREFUSED' && triesLeft > 0) forward(incoming, body, response, triesLeft - 1);
      else response.destroy();
    })
    .end(body);
}

const server = createServer({ keepAliveTimeout: 600_000 }, (incoming, response) => {
  buffer(incoming).then(
    (body) => forward(incoming, body, response, urls.length),
    () => response.destroy(),
  );
});
server.listen(0, '127.0.0.1', () =>
  process.send?.(`http://127.0.0.1:${(server.address() as AddressInfo).port}`),
);
