/** Binds UDP and TCP to the same port number, as memberlist does. */
import {
  type Address,
  ClusterError,
  type DatagramHandlers,
  type DatagramSocket,
  type Duplex,
  type DuplexListener,
} from '@cluster/core';
import { type Task, wait } from '@cluster/core/support';
import { portInUse } from '../errors.ts';
import type { SwimPorts } from '../ports.ts';

export interface Bound {
  readonly socket: DatagramSocket;
  readonly listener: DuplexListener;
  readonly local: Address;
}

// A free TCP port whose UDP counterpart is taken is rare. This many in a row is not a coincidence.
const attemptsMax = 16;

/** @throws ClusterError `SWIM_PORT_IN_USE`, or an error of the network. */
export function* bindBoth(
  address: Address,
  { datagrams, streams }: SwimPorts,
  handlers: DatagramHandlers,
  accept: (stream: Duplex) => void,
): Task<Bound> {
  for (let attempt = 1; ; attempt++) {
    let listener: DuplexListener | undefined;
    try {
      listener = yield* wait<DuplexListener>((done) => streams.listen(address, accept, done));
      const local = { host: address.host, port: listener.local.port };
      const socket = yield* wait<DatagramSocket>((done) => datagrams.bind(local, handlers, done));
      return { socket, listener, local };
    } catch (error) {
      listener?.close();
      if (!ClusterError.is(error) || error.code !== 'NET_ADDRESS_IN_USE') throw error;
      if (address.port !== 0 || attempt === attemptsMax) throw portInUse(address, error);
    }
  }
}
