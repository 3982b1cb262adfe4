import { expect, it, vi } from 'vitest';
import { configCommand } from '../src/node/commands/config.ts';
import { nodeConfiguration } from '../src/node/node-configuration.ts';

const { ClusterNetworkManager } = await import('@cluster/manager/node');
const withCredentials = 's3://id:SECRET/key@bucket/shop';

it('--backup-to overrides its environment variable, and keeps the other settings of the section', async () => {
  vi.stubEnv('CLUSTER_BACKUPS_TO', 'old');
  vi.stubEnv('CLUSTER_BACKUPS_KEEP_MS', '60000');
  expect(await nodeConfiguration({ backupTo: 'new' })).toEqual({ backups: { to: 'new', keepMs: 60_000 } });
});

it.each([withCredentials, 's3://bucket/shop?key=SECRET'])(
  '`config` hides the credential in %s',
  async (to) => {
    vi.stubEnv('CLUSTER_BACKUPS_TO', to);
    let said = '';
    const say = (text: string): void => void (said += text);
    await configCommand({ out: say, err: say, terminal: null, colour: false }, () => undefined).parseAsync(
      [],
      { from: 'user' },
    );
    expect(said).toMatch(/backups\.to +s3:/);
    expect(said).not.toContain('SECRET');
  },
);

it('a node with a bad store URL is not created', async () => {
  await expect(ClusterNetworkManager.create({ backups: { to: withCredentials } })).rejects.toMatchObject({
    code: 'MANAGER_CONFIG_INVALID',
    message: expect.not.stringContaining('SECRET/key') as string,
  });
});
