import { VirtualClock } from '@cluster/sim';
import { expect, it } from 'vitest';
import { Balancer } from '../src/index.ts';

it('logs the ejection and the return of an endpoint', () => {
  const [clock, lines] = [new VirtualClock(), [] as string[]];
  const log = (level: string, message: string, fields?: Readonly<Record<string, unknown>>): void =>
    void lines.push(`${level} ${message} ${String(fields?.['nodeId'])}`);
  const balancer = new Balancer({}, { clock, seed: 1, logger: { log } });
  balancer.setEndpoints(['a', 'b']);
  for (let i = 0; i < 5; i++) balancer.pick({ candidates: ['a'] })?.done({ ok: false });
  clock.advance(5000);
  balancer.pick({ candidates: ['a'] })?.done({ ok: true });
  expect(lines).toEqual(['info endpoint ejected a', 'info probing endpoint a', 'info endpoint restored a']);
});
