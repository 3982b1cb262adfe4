// The steps of the guide "Deploy a cluster" by the installed command: certificates, three nodes, SQL, a backup, and another cluster from it.
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { promisify } from 'node:util';

// Where npm has put it; `npx` would not pass a signal on.
const packages = dirname(
  createRequire(join(process.cwd(), 'package.json')).resolve('@cluster/cli/package.json'),
);
const program = join(packages, 'dist/node/main.js');
const cluster = async (line) =>
  (await promisify(execFile)(process.execPath, [program, ...line.split(' ')])).stdout;

const nodes = [];
const start = (line) =>
  nodes.push(spawn(process.execPath, [program, 'node', ...line.split(' ')], { stdio: 'ignore' }));
const ready = async (data) => {
  while (!(await cluster(`status --data ${data}`).then(Boolean, () => false))) await setTimeout(500);
};
process.on('exit', () => nodes.forEach((node) => node.kill('SIGKILL')));

await cluster('certs certs --cluster shop --nodes n1,n2,n3 --clients web');
const addresses = [1, 2, 3].map((n) => `127.0.0.${n}:17946`);
for (const [i, bind] of addresses.entries()) {
  const id = `n${i + 1}`;
  start(
    `--id ${id} --cluster shop --bind ${bind} --transport :17947 --admin 127.0.0.1:0 --voters n1,n2,n3 --join ${addresses.join()} ` +
      `--data ${id}-data --ca certs/authority.crt --cert certs/${id}.crt --key certs/${id}.key --gossip-key certs/gossip.key`,
  );
}
for (const id of ['n1', 'n2', 'n3']) await ready(`${id}-data`);
await cluster('sql --data n1-data CREATE\tTABLE\ttowns\t(name)');
await cluster("sql --data n2-data INSERT\tINTO\ttowns\tVALUES('Bern')");
await cluster('backup n1-data monday');
await cluster('restore monday m1-data --id m1 --voters m1');
start('--id m1 --voters m1 --data m1-data --bind 127.0.0.4:0 --admin 127.0.0.1:0');
await ready('m1-data');
assert.match(await cluster('sql --data m1-data SELECT\tname\tFROM\ttowns'), /Bern/);
// Each waits until the others can do without it. A second signal ends that, but not within a second.
for (const node of nodes) node.kill();
await setTimeout(2000);
for (const node of nodes) node.kill();
await Promise.all(nodes.map((node) => node.exitCode ?? once(node, 'exit')));
console.log(`node ${process.version}: the command made a cluster of three, and another one from its backup`);
