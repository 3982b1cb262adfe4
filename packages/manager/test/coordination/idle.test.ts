import { expect, test } from 'vitest';
import { FakeLog } from '../fakes.ts';
import { ManagerCluster } from '../manager-cluster.ts';

const hourMs = 3_600_000;

interface Cost {
  /** Messages between the nodes in an hour. */
  readonly messages: number;
  /** Timers that wait at the end. */
  readonly timers: number;
  /** Logs of the records that were opened. */
  readonly logs: number;
}

/** Three nodes with a log, as they come, and nothing that needs coordination. */
async function idle(coordination: false | undefined): Promise<Cost> {
  const cluster = new ManagerCluster();
  let logs = 0;
  for (const nodeId of ['n1', 'n2', 'n3']) {
    const data = new FakeLog();
    await cluster.start(nodeId, {
      coordination: coordination ?? {},
      log: data,
      logs: {
        channelOf: () => ({ onMessage: () => undefined }) as never,
        openBeside: () => {
          logs++;
          return new Promise(() => undefined);
        },
      },
    });
  }
  await cluster.clock.advance(hourMs);
  return { messages: cluster.sent.length, timers: cluster.clock.waiting.size, logs };
}

test('an idle cluster sends, stores and waits for nothing more with coordination than without', async () => {
  expect(await idle(undefined)).toEqual({ ...(await idle(false)), logs: 0 });
});
