import { mkdir, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { createAuthority, issueClientCertificate, issueNodeCertificate } from '../../src/node/authority.ts';
import { ownerOfFolder, raiseDataFormat, takeDataFolder } from '../../src/node/data-folder.ts';
import { developmentIdentity } from '../../src/node/development.ts';
import { identityIn, loadTls } from '../../src/node/tls.ts';

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'manager-development-'));
});
afterEach(() => rm(folder, { recursive: true, force: true }));

it('reports an unusable development CA with the code of the manager', async () => {
  await writeFile(join(folder, 'cluster'), '');
  vi.stubEnv('XDG_CACHE_HOME', folder);
  onTestFinished(() => void vi.unstubAllEnvs());
  await expect(developmentIdentity('c', 'n')).rejects.toMatchObject({ code: 'MANAGER_AUTHORITY_UNREADABLE' });
});

describe("the node's own certificate", () => {
  it('is accepted as strings or as files, and identifies the node', async () => {
    const authority = await createAuthority();
    const issued = await issueNodeCertificate(authority, { clusterName: 'prod', nodeId: 'n1' });
    const cert = join(folder, 'cert.pem');
    await writeFile(cert, issued.cert);
    const tls = await loadTls({ ...issued, cert });
    expect(identityIn(tls)).toEqual({ clusterName: 'prod', role: 'node', id: 'n1' });
    const client = await issueClientCertificate(authority, { clusterName: 'prod', clientId: 'app' });
    expect(identityIn(client)).toMatchObject({ role: 'client', id: 'app' });
    expect(identityIn(authority)).toBeNull();
  });

  it('must be present and in PEM format', async () => {
    const tls = { ca: join(folder, 'none.pem'), cert: '', key: '' };
    await expect(loadTls(tls)).rejects.toMatchObject({ code: 'MANAGER_CERTIFICATE_UNREADABLE' });
    await writeFile(tls.ca, 'hello');
    await expect(loadTls(tls)).rejects.toMatchObject({ code: 'MANAGER_CERTIFICATE_UNREADABLE' });
  });
});

describe('the data directory', () => {
  const owner = { clusterName: 'c', nodeId: 'n' };

  it('records its owner at the first start, and rejects any other node', async () => {
    const path = join(folder, 'owned');
    expect(await ownerOfFolder(path)).toBeNull();
    for (let start = 0; start < 2; start++) await (await takeDataFolder(path, owner)).release();
    expect(await ownerOfFolder(path)).toEqual(owner);
    for (const other of [
      { ...owner, nodeId: 'm' },
      { ...owner, clusterName: 'd' },
    ])
      await expect(takeDataFolder(path, other)).rejects.toMatchObject({ code: 'MANAGER_DATA_FOREIGN' });
    // The failed attempts have released the lock.
    await (await takeDataFolder(path, owner)).release();
  });

  it('keeps the format of 0.7 until it is raised for placed shards or idempotency keys', async () => {
    const formatAfterStart = async (): Promise<unknown> => {
      await (await takeDataFolder(folder, owner)).release();
      return JSON.parse(await readFile(join(folder, 'identity.json'), 'utf8')).format;
    };
    expect(await formatAfterStart()).toBe(1);
    await raiseDataFormat(folder, owner, 'placed');
    expect(await formatAfterStart()).toBe(2);
    for (const feature of ['keyed', 'placed', 'keyed'] as const)
      await raiseDataFormat(folder, owner, feature);
    expect(await formatAfterStart()).toBe(4);
  });

  it('is not touched when a later release has written it, or its file is corrupt', async () => {
    const path = join(folder, 'later');
    await mkdir(path);
    for (const text of ['{"format":5,"cluster":"c","node":"n"}', '{"form']) {
      await writeFile(join(path, 'identity.json'), text);
      await expect(takeDataFolder(path, owner)).rejects.toMatchObject({ code: 'MANAGER_DATA_UNREADABLE' });
      expect(await readFile(join(path, 'identity.json'), 'utf8')).toBe(text);
    }
  });

  it('is created if missing, and rejected if it is a file', async () => {
    const lock = await takeDataFolder(join(folder, 'a', 'b'), owner);
    await lock.release();
    expect((await stat(join(folder, 'a', 'b'))).isDirectory()).toBe(true);
    await writeFile(join(folder, 'file'), '');
    await expect(takeDataFolder(join(folder, 'file'), owner)).rejects.toMatchObject({
      code: 'MANAGER_DATA_UNREADABLE',
    });
  });
});
