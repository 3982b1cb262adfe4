import { effect, MachineCore } from '@cluster/core';
import { nemesis, type NodePorts, type OwnWorld, runCore, type World } from '@cluster/sim';
import { assign, setup } from 'xstate';

export const lock = setup({
  types: { context: {} as { token: number }, events: {} as { type: 'ASK'; client: string } },
  actions: { grant: effect<{ to: string; token: number }>() },
}).createMachine({
  id: 'lock',
  context: { token: 0 },
  initial: 'free',
  states: {
    free: {
      on: {
        ASK: {
          target: 'held',
          actions: [
            assign({ token: ({ context }) => context.token + 1 }),
            { type: 'grant', params: ({ context, event }) => ({ to: event.client, ...context }) },
          ],
        },
      },
    },
    held: { after: { 100: 'free' } },
  },
});

function server(ports: NodePorts) {
  const port = ports.messages('lock');
  const tell = runCore(ports, new MachineCore(lock), ({ to, token }) => port.send(to, Uint8Array.of(token)));
  port.onMessage((client) => tell({ type: 'ASK', client }));
  return {};
}

function client({ name, clock, messages }: NodePorts, world: World, tokens: Set<number>) {
  const port = messages('lock');
  port.onMessage((_, [token = 0]) => {
    if (tokens.has(token)) world.fail('a token is granted once', `server grants token ${token} again`);
    if (tokens.has(token + 1)) world.fail('holders take turns', `${name} uses the expired token ${token}`);
    tokens.add(token);
  });
  for (let ms = 0; ms < 2000; ms += 70) clock.setTimer(ms, () => port.send('server', Uint8Array.of(1)));
  return {};
}

export default {
  network: { delayMinMs: 20, delayMeanMs: 25 },
  run: (world) => {
    const tokens = new Set<number>();
    world.spawn('server', server);
    for (const name of ['ann', 'bob']) world.spawn(name, (ports) => client(ports, world, tokens));
    const weights = { network: 0, link: 0, pause: 40 };
    world.schedule(nemesis(world.prng, { nodes: world.nodes, durationMs: 2000, weights }));
    world.runFor(2500);
  },
} satisfies OwnWorld;
