import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { isNativeAccelerationEnabled } from 'msgpackr';
import { expect, it } from 'vitest';

it.each([false, true])(
  'decodes strings correctly (addon disabled: %s)',
  { timeout: 60_000 },
  async (isDisabled) => {
    const { stdout } = await promisify(execFile)(
      process.execPath,
      ['--import=tsx', '--conditions=@cluster/source', 'addon-program.ts'],
      {
        cwd: import.meta.dirname,
        env: { ...process.env, MSGPACKR_NATIVE_ACCELERATION_DISABLED: `${isDisabled}` },
      },
    );
    expect(JSON.parse(stdout)).toEqual({ hasAddon: isNativeAccelerationEnabled && !isDisabled, wrong: [] });
  },
);
