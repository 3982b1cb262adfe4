import { expect, it } from 'vitest';
import { planRecovery } from '../../src/node/recovery-plan.ts';

it.each([['data'], [[]], [[1]], [['data', undefined]]])(
  'rejects %j as data directories',
  async (dataDirs) => {
    await expect(planRecovery(dataDirs as never)).rejects.toMatchObject({ code: 'RAFT_ARGUMENT_INVALID' });
  },
);
