/** Explains why two running nodes are not connected, from the datagrams that each still receives from the other. */
import type { MeasuredPath } from '../../base/types.ts';
import { isUp, receives } from './path-matrix.ts';

/** What a node observes of a peer. `answers`: probes make the round trip. `heard`: only datagrams from the peer arrive. */
export type Contact = 'answers' | 'heard' | 'silent';

/** The contact that `node` has with `peer`; undefined if it is not known. */
export type Contacts = (node: string, peer: string) => Contact | undefined;

export const contactOf = (path: Pick<MeasuredPath, 'state' | 'heardMsAgo'>): Contact | undefined => {
  if (!receives(path)) return 'silent';
  if (path.state === 'unknown') return undefined;
  return isUp(path) ? 'answers' : 'heard';
};

export function linkAdvice(a: string, b: string, contacts: Contacts): string {
  const [atA, atB] = [contacts(a, b), contacts(b, a)];
  const check = 'Check firewalls and routes';
  if (atA === 'answers' || atB === 'answers')
    return `${a} and ${b} exchange small UDP packets, but have no working TCP connection. Unless one of them is starting, check their certificates, the firewall of the transport port, and whether the path drops large packets (MTU).`;
  if ((atA === 'heard') !== (atB === 'heard')) {
    const [from, to] = atA === 'heard' ? [a, b] : [b, a];
    return `Packets from ${from} to ${to} are lost, but those from ${to} to ${from} arrive (one-way partition). ${check} from ${from} to ${to}.`;
  }
  if (atA === 'silent' && atB === undefined)
    return `${b} is running, but packets from ${b} to ${a} are lost. ${check} between them.`;
  return `${a} and ${b} are running, but are not connected. ${check} between them, and their certificates.`;
}
