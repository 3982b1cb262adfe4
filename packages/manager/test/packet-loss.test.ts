/** Packet loss as nodes measure it, over a simulated network that loses a known share. */
import type { Address, DatagramPort } from '@cluster/core';
import { HealthMonitor } from '@cluster/health';
import { type NodePorts, World } from '@cluster/sim';
import { SwimEngine } from '@cluster/swim/internal';
import { parseSwimConfig } from '@cluster/swim/support';
import { expect, it } from 'vitest';

/** Datagrams between the two, and those that arrived. */
class Counted {
  sent = 0;
  received = 0;

  get lossRatio(): number {
    return 1 - this.received / this.sent;
  }

  over({ datagrams }: NodePorts): DatagramPort {
    return {
      bind: (local, handlers, done) => {
        const onMessage = (bytes: Uint8Array, from: Address): void => {
          this.received++;
          handlers.onMessage(bytes, from);
        };
        datagrams.bind(local, { ...handlers, onMessage }, (bound) => {
          if (!bound.ok) return done(bound);
          const { value: socket } = bound;
          const send: typeof socket.send = (bytes, to) => {
            this.sent++;
            socket.send(bytes, to);
          };
          done({ ok: true, value: { local: socket.local, send, close: () => socket.close() } });
        });
      },
    };
  }
}

it.each([0.02, 0.2])(
  'a loss rate of %f is measured to within half a percentage point after three minutes',
  (lossRate) => {
    const world = new World({ seed: 5 });
    const engines = new Map<string, SwimEngine>();
    const counted = new Counted();
    for (const name of ['a', 'b'])
      world.spawn(name, (ports) => {
        const config = parseSwimConfig({ name, bind: { host: ports.host, port: 7946 } });
        const engine = new SwimEngine(config, { ...ports, datagrams: counted.over(ports) });
        engines.set(name, engine);
        engine.start(() => undefined);
        return { stop: () => engine.stop() };
      });
    const [a, b] = [engines.get('a') as SwimEngine, engines.get('b') as SwimEngine];
    world.runFor(10);
    b.join([{ host: world.addressOf('a'), port: 7946 }], () => undefined);
    expect(world.runWhileNot(() => a.members().length === 2, 10_000)).toBe(true);
    world.setNetwork({ lossRate });
    const monitor = new HealthMonitor(
      {},
      {
        seed: 1,
        clock: { nowMs: () => world.nowMs, setTimer: (delayMs, fire) => world.after(delayMs, fire) },
        prober: {
          probe: (peer, done, count = 1) =>
            a.ping(peer, { count, timeoutMs: 1000 }, (train) => {
              if (!train.ok) return done(train);
              const { sent, roundTripsMs } = train.value;
              const [roundTripMs = Number.NaN] = roundTripsMs;
              const datagrams = { sent, answered: roundTripsMs.length };
              done({ ok: true, value: sent === 0 ? { roundTripMs } : { roundTripMs, datagrams } });
            }),
        },
      },
    );
    monitor.watch('b');
    world.runFor(14_000);
    expect(monitor.quality('b')?.packetLoss).toBeNull();
    [counted.sent, counted.received] = [0, 0];
    world.runFor(180_000);
    const measured = monitor.quality('b')?.packetLoss ?? 1;
    expect(Math.abs(measured - counted.lossRatio)).toBeLessThan(0.005);
    void monitor.stop();
  },
);
