/** The names of SWIM members by their addresses: a packet has only the address of its sender. */
import type { TraceStep } from '@cluster/core';
import { packetOf } from './message-kind.ts';

type Fields = Readonly<Record<string, unknown>>;

/** `host:port`; undefined if the value is not an address. */
export function addressText(address: unknown): string | undefined {
  const { host, port } = (address ?? {}) as Fields;
  return typeof host === 'string' ? `${host}:${String(port)}` : undefined;
}

export class MemberNames {
  readonly #names = new Map<string | undefined, string>();

  add({ core, node, input, effects }: TraceStep): void {
    if (core !== 'swim') return;
    if (input.type === 'START') this.#learn({ ...input, node });
    for (const message of packetOf(input)) this.#learn(message['source'] ?? message);
    for (const effect of effects as readonly Fields[]) {
      this.#learn(effect['member']);
      const [first] = Array.isArray(effect['messages']) ? (effect['messages'] as readonly Fields[]) : [];
      if (first?.['type'] === 'ping') this.#learn({ node: first['node'], address: effect['to'] });
    }
  }

  /** The member at an address, or else the address as text. A name stays as it is. */
  of(place: unknown): string | undefined {
    const text = typeof place === 'string' ? place : addressText(place);
    return this.#names.get(text) ?? text;
  }

  #learn(record: unknown): void {
    const { node, name = node, address } = (record ?? {}) as Fields;
    const text = addressText(address);
    if (text !== undefined && typeof name === 'string' && name !== '') this.#names.set(text, name);
  }
}
