import { expect, it, vi } from 'vitest';
import { Transport } from '@cluster/transport';
import { FakeClock, MemoryNetwork } from './memory-network.ts';

it('frees its port if it is stopped before it has begun to listen', async () => {
  const clock = new FakeClock();
  const streams = new MemoryNetwork(clock, 1).port({ clusterName: 'prod', role: 'node', id: 'a' });
  const close = vi.fn<() => void>();
  vi.spyOn(streams, 'listen').mockImplementation((local, _accept, _reject, done) => {
    clock.setTimer(1, () => done({ ok: true, value: { local, close } }));
  });
  const transport = new Transport(
    { nodeId: 'a', clusterName: 'prod', bind: { host: 'memory', port: 7000 } },
    { clock, streams, directory: { lookup: () => undefined }, seed: 1, bootId: 'boot' },
  );
  const calls = Promise.all([transport.start(), transport.stop()]);
  clock.run(1);
  await calls;
  expect(close).toHaveBeenCalledOnce();
});
