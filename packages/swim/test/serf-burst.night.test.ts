/** A burst of user events against a real Serf agent. Gossip needs 20 s of real time for it, so it runs in `pnpm night`. */
import { until } from '@cluster/sim/testing';
import { afterAll, describe, expect, it } from 'vitest';
import { type Agent, skipsSerf, startAgent, startOurs, stopAll } from './serf-agents.ts';

afterAll(stopAll);

/** An agent logs each user event that it delivers. It writes the line break separately, so another message may come before that. */
const deliveredAt = ({ log }: Agent, name: string): number =>
  log.join('').split(`Received event: user-event: ${name}`).length - 1;

describe.skipIf(skipsSerf)('a pool with Serf', () => {
  it('a burst of 1,000 events reaches it, and it merges identical events with one Lamport time', async () => {
    const agent = await startAgent('s1', '127.0.24.1', []);
    const sender = await startOurs('o1', '127.0.24.2', []);
    await sender.join(agent.address);
    for (let i = 0; i < 1000; i++) sender.sendEvent('burst', `key-${i}`);
    await expect.poll(() => deliveredAt(agent, 'burst'), { timeout: 100_000 }).toBe(1000);

    // Two members that do not know each other yet use the same time.
    const other = await startAgent('s2', '127.0.24.3', []);
    const twins = [await startOurs('o2', '127.0.24.4', []), await startOurs('o3', '127.0.24.5', [])];
    for (const twin of twins) {
      twin.sendEvent('identical');
      twin.sendEvent('distinct', twin.self.name);
    }
    for (const twin of twins) await twin.join(other.address);
    await until(() => deliveredAt(other, 'distinct') === 2, 'the agent has the events of both');
    expect(deliveredAt(other, 'identical')).toBe(1);
  });
});
