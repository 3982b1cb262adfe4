// VACUUM is refused before it is committed if a replica lacks the space for it.
import { expect, it } from 'vitest';
import { checkVacuumSpace } from '../src/node/apply/vacuum-space.ts';
import { packResponse } from '../src/node/clients/gateway-wire.ts';

const mebibyte = 1024 * 1024;
const own = { usedBytes: 100 * mebibyte, freeBytes: 1000 * mebibyte };

/** A node that is not listed is unreachable. */
const channelWith = (freeMiB: Record<string, number>) => ({
  replicas: () => ['voter'],
  learners: () => ['learner'],
  serve: () => undefined,
  forward: async (nodeId: string) => {
    const free = freeMiB[nodeId];
    if (free === undefined) throw new Error('unreachable');
    return packResponse({ freeBytes: free * mebibyte });
  },
});

it.each(['voter', 'learner'])('names a %s that lacks the space', async (short) => {
  const channel = channelWith({ voter: 1000, learner: 1000, [short]: 150 });
  await expect(checkVacuumSpace(own, channel)).rejects.toMatchObject({
    code: 'SQL_DISK_FULL',
    message: expect.stringContaining(`but ${short} has 150 MiB.`),
  });
});

it('accepts it if every reachable replica has the space', async () => {
  await expect(checkVacuumSpace(own, channelWith({ voter: 1000 }))).resolves.toBeUndefined();
});
