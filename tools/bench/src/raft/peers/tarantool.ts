/**
 * Tarantool with synchronous replication, by its binary protocol. The first server leads. A write waits for all three: with a quorum of two,
 * the 2.6 of Debian never confirms about one write in ten.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pack } from 'msgpackr';
import { hasCommand } from '../../process/workplace.ts';
import { framedConnection, loopback, type Peer, whenItPuts } from './peer.ts';

const program = `
local folder, own, all = arg[1], arg[2], { arg[3], arg[4], arg[5] }
local leads = own == all[1]
box.cfg { work_dir = folder, listen = own, replication = not leads and all[1] or nil, read_only = not leads,
  wal_mode = 'fsync', replication_synchro_quorum = 3, readahead = 1048576, log_level = 1 }
if leads then
  box.schema.user.grant('guest', 'super')
  while #box.info.replication < 3 do require('fiber').sleep(0.05) end
  box.schema.space.create('values', { id = 512, is_sync = true }):create_index('key', { type = 'hash', parts = { 1, 'string' } })
end`;

const greetingBytes = 128;
/** A length of 4 bytes; { type: REPLACE, sync: 4 bytes }; { space: 512, tuple: what follows }. */
const head = Buffer.from('ce00000000 82000301ce00000000 8210cd020021'.replaceAll(' ', ''), 'hex');

export const tarantool: Peer = {
  isInstalled: () => hasCommand('tarantool', '--version'),
  prepare: async (folder, ports) => {
    const file = join(folder, 'server.lua');
    await writeFile(file, program);
    const addresses = ports.slice(0, 3).map((port) => loopback(port));
    const all = addresses.map(({ host, port }) => `${host}:${port}`);
    const commands = all.map((own, at) => ['tarantool', file, join(folder, `n${at + 1}`), own, ...all]);
    return { commands, addresses };
  },
  connect: async (address) => {
    const waiting = new Map<number, (ok: boolean) => void>();
    const isGreeting = (bytes: Buffer): boolean => bytes[0] !== 0xce;
    const { send, closed } = await framedConnection(
      address,
      (bytes) => (isGreeting(bytes) ? greetingBytes : 5 + bytes.readUInt32BE(1)),
      (frame) => {
        if (isGreeting(frame)) return;
        // The server writes its header with fixed sizes: the code has 4 bytes, and the sync 8.
        const sync = frame.readUInt32BE(18);
        waiting.get(sync)?.(frame.readUInt32BE(8) === 0);
        waiting.delete(sync);
      },
    );
    let syncs = 0;
    return whenItPuts((key, value, done) => {
      const request = Buffer.concat([head, pack([key, value])]);
      request.writeUInt32BE(request.length - 5, 1);
      request.writeUInt32BE(++syncs, 10);
      waiting.set(syncs, done);
      send(request);
    }, closed);
  },
};
