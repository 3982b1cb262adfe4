/** The sessions of `demo --rolling`: each adds up the numbers that it is sent, and responds with the sum. */
import type { SessionHandler } from '@cluster/manager';

export const encodeNumber = (value: number): Uint8Array => new TextEncoder().encode(String(value));
export const decodeNumber = (bytes: Uint8Array): number => Number(new TextDecoder().decode(bytes));

export function openCounter(_id: string, state: Uint8Array | null): SessionHandler {
  let sum = state === null ? 0 : decodeNumber(state);
  return {
    handle: (request) => encodeNumber((sum += decodeNumber(request))),
    save: () => encodeNumber(sum),
  };
}
