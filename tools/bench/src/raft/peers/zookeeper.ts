/** ZooKeeper, by its own protocol. A put creates the node of its key the first time, and sets its data afterwards. */
import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { framedConnection, loopback, type Peer, whenItPuts } from './peer.ts';

const jars = ['/usr/share/java/zookeeper.jar', '/usr/share/java/slf4j-nop.jar'];
const operations = { create: 1, setData: 5 };

const int = (value: number): Buffer => {
  const bytes = Buffer.allocUnsafe(4);
  bytes.writeInt32BE(value);
  return bytes;
};
const sized = (...parts: readonly Uint8Array[]): Buffer =>
  Buffer.concat([int(parts.reduce((sum, { length }) => sum + length, 0)), ...parts]);
/** One entry of access control, by which everybody may do everything; and no flags. */
const forAll = Buffer.concat([
  int(1),
  int(31),
  sized(Buffer.from('world')),
  sized(Buffer.from('anyone')),
  int(0),
]);
const anyVersion = int(-1);

export const zookeeper: Peer = {
  isInstalled: () => jars.every((jar) => existsSync(jar)),
  prepare: async (folder, ports) => {
    const servers = [0, 1, 2].map((at) => `server.${at + 1}=127.0.0.1:${ports[3 + at]}:${ports[6 + at]}`);
    const commands = [0, 1, 2].map(async (at) => {
      const own = join(folder, `n${at + 1}`);
      const settings = [
        'tickTime=2000',
        'initLimit=10',
        'syncLimit=5',
        'admin.enableServer=false',
        `dataDir=${own}`,
        'clientPortAddress=127.0.0.1',
        `clientPort=${ports[at]}`,
        ...servers,
      ];
      await writeFile(join(own, 'myid'), `${at + 1}`);
      await writeFile(join(own, 'zoo.cfg'), settings.join('\n'));
      const main = 'org.apache.zookeeper.server.quorum.QuorumPeerMain';
      return ['java', '-Xmx1g', '-cp', jars.join(':'), main, join(own, 'zoo.cfg')];
    });
    return {
      commands: await Promise.all(commands),
      addresses: ports.slice(0, 3).map((port) => loopback(port)),
    };
  },
  connect: async (address) => {
    const asked = connect(address);
    asked.write('srvr');
    if (!(await text(asked)).includes('Mode: leader')) throw new Error('it does not lead');
    // Answers come in the order of the requests. The first one opens the session.
    const waiting: ((frame: Buffer) => void)[] = [];
    const { send, closed } = await framedConnection(
      address,
      (bytes) => 4 + bytes.readInt32BE(0),
      (frame) => waiting.shift()?.(frame),
    );
    const sessionMs = 40_000;
    send(sized(Buffer.alloc(12), int(sessionMs), Buffer.alloc(8), sized(Buffer.alloc(16))));
    await Promise.race([new Promise((resolve) => waiting.push(resolve)), closed]);
    const prefix = `/${Date.now()}-`;
    const known = new Set<string>();
    let ids = 0;
    return whenItPuts((key, value, done) => {
      const isNew = !known.has(key);
      known.add(key);
      const operation = int(isNew ? operations.create : operations.setData);
      send(
        sized(
          int(++ids),
          operation,
          sized(Buffer.from(prefix + key)),
          sized(value),
          isNew ? forAll : anyVersion,
        ),
      );
      waiting.push((frame) => done(frame.readInt32BE(16) === 0));
    }, closed);
  },
};
