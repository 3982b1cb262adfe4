import { expect, it, vi } from 'vitest';
import { nodeConfiguration } from '../src/node/node-configuration.ts';
import { runCli } from '../src/node/program.ts';

const { ClusterNetworkManager } = await import('@cluster/manager/node');
const withCredentials = 's3://id:hunter2/key@bucket/shop';

it('--backup-to overrides its environment variable, and keeps the other settings of the section', async () => {
  vi.stubEnv('CLUSTER_BACKUPS_TO', 'old');
  vi.stubEnv('CLUSTER_BACKUPS_KEEP_MS', '60000');
  expect(await nodeConfiguration({ backupTo: 'new' })).toEqual({ backups: { to: 'new', keepMs: 60_000 } });
});

it.each([withCredentials, 's3://bucket/shop?key=hunter2'])(
  '`config` refuses %s, and hides the credential',
  async (to) => {
    vi.stubEnv('CLUSTER_BACKUPS_TO', to);
    let said = '';
    const say = (text: string): void => void (said += text);
    expect(await runCli(['config'], { out: say, err: say, terminal: null, colour: false })).not.toBe(0);
    expect(said).toContain('Credentials belong in AWS_ACCESS_KEY_ID');
    expect(said).not.toContain('hunter2');
  },
);

it('a node with a bad store URL is not created', async () => {
  await expect(ClusterNetworkManager.create({ backups: { to: withCredentials } })).rejects.toMatchObject({
    code: 'MANAGER_CONFIG_INVALID',
    message: expect.not.stringContaining('hunter2') as string,
  });
});
