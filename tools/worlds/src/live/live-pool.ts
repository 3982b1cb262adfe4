/** The membership of live nodes in the simulator. Packets and exchanges travel as the inputs that they become. */
import { type Address, formatAddress, packPlain, unpackPlain } from '@cluster/core';
import type { CoreState } from '@cluster/core/internal';
import type { NodePorts } from '@cluster/sim';
import {
  encodeMessage,
  type SwimConfig,
  SwimCore,
  type SwimEffect,
  type SwimInput,
} from '@cluster/swim/internal';
import { LiveProcess } from './live-process.ts';

type Process = LiveProcess<SwimInput, SwimEffect>;

const noBytes = new Uint8Array(0);

export class LivePool {
  readonly #states: ReadonlyMap<string, CoreState>;
  readonly #running = new Map<string, { readonly core: SwimCore; readonly process: Process }>();
  /** By address. */
  readonly #names = new Map<string, string>();
  /** Who has opened each stream, and its own number for the exchange. */
  readonly #streams: { readonly node: string; readonly exchange: number }[] = [];

  constructor(states: ReadonlyMap<string, CoreState>) {
    this.#states = states;
  }

  boot(ports: NodePorts): void {
    const saved = this.#states.get(ports.name);
    if (saved === undefined) return;
    const config = saved.settings as SwimConfig;
    const core = new SwimCore({
      config,
      seed: ports.seed,
      meta: noBytes,
      hasSerf: config.serf.enabled,
      bytesOf: (message) => encodeMessage(message).length,
      envelopeBytes: 0,
      checksums: false,
    });
    const port = ports.messages(saved.core);
    const send = (to: string | undefined, input: SwimInput): void => {
      if (to !== undefined) port.send(to, packPlain(input));
    };
    const process: Process = new LiveProcess(ports, saved, {
      core,
      view: (changed) => core.view(changed),
      execute: (effect) => {
        this.#execute(effect, core, send);
        if (effect.type === 'storeIncarnation')
          process.later(1, { type: 'INCARNATION_STORED', reserved: effect.reserve });
        if (effect.type !== 'startExchange') return;
        // The core ignores this for an exchange that has been answered.
        const failure = { code: 'SWIM_STREAM_TIMEOUT', reason: 'no answer' };
        const timer = ports.clock.setTimer(config.streamTimeoutMs, () =>
          process.dispatch({ type: 'EXCHANGE_FAILED', exchange: effect.exchange, ...failure }),
        );
        timeouts.set(effect.exchange, timer);
      },
    });
    const timeouts = new Map<number, { cancel(): void }>();
    port.onMessage((_, bytes) => {
      const input = unpackPlain(bytes) as SwimInput;
      if (input.type === 'EXCHANGE_ANSWERED') timeouts.get(input.exchange)?.cancel();
      process.dispatch(input);
    });
    const [self, ...others] = this.#running.get(ports.name)?.core.records() ?? [];
    this.#running.set(ports.name, { core, process });
    if (self === undefined) process.resume({ state: packPlain(saved.state), timers: saved.timers });
    else {
      const incarnation = self.incarnation + 1;
      process.dispatch({ type: 'START', address: self.address, incarnation, reserved: incarnation });
      const peers = others.map(({ name, address, state }) => ({ name, address, alive: state === 'alive' }));
      process.dispatch({ type: 'MEMBERS_RESTORED', peers });
    }
    this.#names.set(formatAddress(core.self(0).address), ports.name);
  }

  /** A node finds its connection to a peer broken. */
  lost(node: string, peer: string, afterMs: number): void {
    this.#running.get(node)?.process.later(afterMs, { type: 'DOUBTED', name: peer });
  }

  /** Carries out the effects that go to other members. */
  #execute(
    effect: SwimEffect,
    core: SwimCore,
    send: (to: string | undefined, input: SwimInput) => void,
  ): void {
    const { name: node, address: from } = core.self(0);
    const at = (address: Address): string | undefined => this.#names.get(formatAddress(address));
    const open = (exchange: number): number => this.#streams.push({ node, exchange }) - 1;
    if (effect.type === 'send')
      send(at(effect.to), { type: 'PACKET', from, messages: effect.messages, rejected: [] });
    if (effect.type === 'streamPing')
      send(at(effect.to), { type: 'STREAM_PING', stream: open(0), ping: effect.ping });
    if (effect.type === 'answerStreamPing')
      send(this.#streams[effect.stream]?.node, { type: 'STREAM_PING_ANSWERED', seqNo: effect.seqNo });
    if (effect.type !== 'startExchange' && effect.type !== 'answerExchange') return;
    const content = { join: effect.join, members: effect.members, userState: noBytes };
    if (effect.type === 'startExchange')
      return send(at(effect.to), { type: 'EXCHANGE_ASKED', stream: open(effect.exchange), from, content });
    const { node: asker, exchange = 0 } = this.#streams[effect.stream] ?? {};
    send(asker, { type: 'EXCHANGE_ANSWERED', exchange, content });
  }
}
