import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { format } from 'node:util';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { readCredentials, startTransport } from '@cluster/transport/node';

const blocks = (page: string, language: string): string[] => {
  const text = readFileSync(join(import.meta.dirname, page), 'utf8');
  return [...text.matchAll(new RegExp('```' + language + '\\n(.*?)```', 'gs'))].map(
    ([, block]) => block ?? '',
  );
};

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(import.meta.dirname, '.readme-'));
});
afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true });
});

/** What it prints. */
async function run(example: string): Promise<unknown[][]> {
  const log = vi.spyOn(console, 'log').mockImplementation(() => undefined);
  const file = join(folder, 'example.ts');
  writeFileSync(file, example);
  await import(pathToFileURL(file).href);
  return log.mock.calls;
}

test.each(blocks('../README.md', 'ts').map((code, i) => [i + 1, code] as const))(
  'README example %i prints its documented output',
  async (_number, code) => {
    vi.stubEnv('XDG_CACHE_HOME', folder);
    const expected = [...code.matchAll(/\/\/ → (.*)$/gm)].map(([, line]) => line);
    expect(expected).not.toEqual([]);
    expect((await run(code)).map((line) => format(...line))).toEqual(expected);
  },
);

const hasOpenssl = (() => {
  try {
    execFileSync('openssl', ['version']);
    return true;
  } catch {
    return false;
  }
})();
const isCi = process.env['CI'] !== undefined && process.env['CI'] !== '';

test.skipIf(!hasOpenssl && !isCi)(
  'the certificates that the guide creates with OpenSSL are accepted',
  async () => {
    const guide = '../../../docs/guides/certificates.md';
    const script = blocks(guide, 'sh').find((block) => block.includes('openssl')) ?? '';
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
    await Promise.all([n1.close(), n2.close()]);
  },
);
