// Pushes a Drizzle table to browsers with server-sent events. The README of the examples says how to run it.
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { text as readText } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { libsqlClient, sqlite } from '@cluster/sql';
import { drizzle } from 'drizzle-orm/libsql';
import { integer, sqliteTable, text } from 'drizzle-orm/sqlite-core';

const [port, bind = '', ...join] = process.argv.slice(2);
const database = sqlite({ dir: `data/${port}` });
const options = { nodeId: `n${port}`, voters: { expect: 3 }, join, database };
const node = await ClusterNetworkManager.create(bind, options);
await node.start();
process.once('SIGTERM', () => void node[Symbol.asyncDispose]().then(() => process.exit()));

const db = drizzle({ client: libsqlClient(node) });
const tasks = sqliteTable('tasks', { id: integer().primaryKey(), title: text() });
const timeoutMs = 600_000; // until the other nodes have started
await node.query('CREATE TABLE IF NOT EXISTS tasks (id INTEGER PRIMARY KEY, title TEXT)', { timeoutMs });
await node.enableWatch({ tables: ['tasks'], timeoutMs });

const page = `<!doctype html><meta charset="utf-8"><title>Tasks</title><pre></pre><script type="module">
const rows = new Map();
new EventSource('/events').onmessage = ({ data }) => {
  for (const { op, key, after } of JSON.parse(data))
    if (op === 'reset') rows.clear();
    else if (op === 'delete') rows.delete(key.id);
    else rows.set(key.id, after);
  document.querySelector('pre').textContent = JSON.stringify([...rows.values()], null, 2);
};
</script>`;

/** EventSource reconnects by itself, and sends the last cursor as `Last-Event-ID`. */
async function* events({ headers, signal }: IncomingMessage): AsyncGenerator<string> {
  const from = String(headers['last-event-id'] ?? 'snapshot');
  for await (const { cursor, changes } of node.watch({ tables: ['tasks'], from, signal }))
    yield `id: ${cursor}\ndata: ${JSON.stringify(changes)}\n\n`;
}

async function serve(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
  // Authenticate the request here.
  if (request.url === '/events')
    return pipeline(events(request), response.setHeader('content-type', 'text/event-stream'));
  if (request.method !== 'POST') return response.setHeader('content-type', 'text/html').end(page);
  await db.insert(tasks).values({ title: await readText(request) });
  return response.writeHead(204).end();
}

const server = createServer((request, response) => serve(request, response).catch(() => response.destroy()));
server.listen(Number(port), '127.0.0.1', () => console.log(`serving http://127.0.0.1:${port}`));
