// A node with the example's LevelDB. Its parent can make it kill itself inside a call of the engine.
import { hash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { engineDatabase } from '@cluster/manager/node';
import { leveldb, open } from './leveldb.js';
import { attachToParent, tellParent } from './programs/child.mjs';
import { runNode } from './programs/run-node.mjs';

const { dir, skipsFlush, crashPoint, ...options } = attachToParent();
const timeoutMs = 600_000;
let armed = crashPoint;

function pass(phase, records) {
  if (armed?.phase !== phase || (armed.afterRecords -= records) > 0) return;
  // Only the first node to get here dies.
  const marker = join(dir, '..', `${phase}.crash`);
  if (existsSync(marker)) return;
  writeFileSync(marker, options.nodeId);
  process.kill(process.pid, 'SIGKILL');
}

async function* counted(phase, items, recordsOf) {
  for await (const item of items) {
    yield item;
    pass(phase, recordsOf(item));
  }
}

const withFaults = (engine) => ({
  ...engine,
  async apply(batch) {
    const appends = batch.entries.filter(({ command }) => command.statement === 'APPEND').length;
    const writing = engine.apply(batch);
    pass('write in flight', appends);
    await writing;
    pass('write unacknowledged', appends);
  },
  snapshot: () => counted('snapshot', engine.snapshot(), () => 1),
  install: (batches) => engine.install(counted('install', batches, ({ length }) => length)),
  ...(skipsFlush && { flush() {} }),
});

// LevelDB maps its tables into memory, so the whole RSS grows with the page cache.
setInterval(() => {
  const { heapUsed, external } = process.memoryUsage();
  const rssAnon = 1024 * Number(/RssAnon:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))[1]);
  tellParent({ kind: 'memory', memory: { heapUsed, external, rssAnon } });
}, 100);

const example = leveldb(dir);
const database = engineDatabase({
  dir,
  open: async (path) => withFaults(await open(path)),
  classify: ({ statement, params }) => (example.classify(statement, params).readOnly ? 'read' : 'write'),
});

await runNode({ ...options, database }, (node) => ({
  arm: (point) => void (armed = point),
  barrier: () => node.barrier({ timeoutMs }),
  async readLog(fromIndex) {
    for await (const { index } of node.logEntries({ fromIndex })) return index;
    return null;
  },
  async hashes() {
    // This waits until the replica has caught up. SCAN would hold a thousand values in memory.
    await node.read('GET', { params: [''], local: true, timeoutMs });
    return database.stateMachine.read(async (engine) => {
      const hashes = [];
      for await (const [key, value] of engine.snapshot()) hashes.push(`${key} ${hash('sha1', value)}`);
      return hashes;
    });
  },
}));
