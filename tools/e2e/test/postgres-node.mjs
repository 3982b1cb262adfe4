// A node with the participant of the two-phase commit example. It prints the port of an HTTP server that runs transactions.
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { postgres } from './participant.js';

const { databases, ...options } = JSON.parse(process.argv[2]);
const participants = Object.fromEntries(
  Object.entries(databases).map(([name, url]) => [name, postgres(name, url)]),
);
const manager = await ClusterNetworkManager.create({ ...options, participants });
await manager.start();

/** Returns the rows of the last statement. */
const run = (statements) =>
  manager.transactions.run(async (transaction) => {
    let rows;
    for (const [participant, sql, params] of statements)
      ({ rows } = await transaction.query(sql, { participant, params }));
    return { rows };
  });

const server = createServer(async (request, response) => {
  const result =
    request.method === 'GET'
      ? await manager.healthCheck()
      : await json(request)
          .then(run)
          .catch(({ code, message }) => ({ code, message }));
  response.end(JSON.stringify(result, (_key, value) => (value?.type === 'Buffer' ? value.data : value)));
}).listen(0, '127.0.0.1', () => console.log(server.address().port));
