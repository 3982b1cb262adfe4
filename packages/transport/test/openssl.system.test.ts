import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { readCredentials, startTransport } from '@cluster/transport/node';

const hasOpenssl = spawnSync('openssl', ['version']).status === 0;
const isCi = process.env['CI'] !== undefined && process.env['CI'] !== '';

test.skipIf(!hasOpenssl && !isCi)(
  'the certificates that the guide creates with OpenSSL are accepted',
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'openssl-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const guide = readFileSync(join(import.meta.dirname, '../../../docs/guides/certificates.md'), 'utf8');
    const [, script = ''] = /```sh\n([^`]*openssl req[^`]*)```/.exec(guide) ?? [];
    execFileSync('sh', ['-ec', script], { cwd: folder, stdio: 'ignore' });
    const at = (name: string): string => join(folder, name);
    const addresses = new Map<string, { readonly host: string; readonly port: number }>();
    const start = async (nodeId: string) => {
      const tls = await readCredentials({
        ca: at('ca.pem'),
        cert: at(`${nodeId}.pem`),
        key: at(`${nodeId}.key`),
      });
      const bind = { host: '127.0.0.1', port: 0 };
      const directory = { lookup: (id: string) => addresses.get(id) };
      const transport = await startTransport({ clusterName: 'prod', nodeId, bind, tls }, { directory });
      addresses.set(nodeId, transport.local);
      return transport;
    };
    const [n1, n2] = [await start('n1'), await start('n2')];
    n2.handle(64, (bytes) => bytes.slice());
    expect(await n1.request('n2', 64, Uint8Array.of(7))).toEqual(Uint8Array.of(7));
    await Promise.all([n1.stop(), n2.stop()]);
  },
);
