/** A minimal RPC client for a Serf agent. A hundred `serf join` processes would not start at the same moment. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { pack } from 'msgpackr';

export const rpcPort = 7373;
const connectAttempts = 100;

export class SerfRpc {
  readonly #socket: Socket;
  #seq = 0;

  private constructor(socket: Socket) {
    this.#socket = socket;
  }

  /** Retries until the agent has started. */
  static async connect(host: string): Promise<SerfRpc> {
    for (let attempt = 1; ; attempt++) {
      const client = new SerfRpc(connect({ host, port: rpcPort, noDelay: true }));
      client.#send('handshake', { Version: 1 });
      try {
        await once(client.#socket, 'data');
        return client;
      } catch (error) {
        if (attempt === connectAttempts) throw error;
        await sleep(200);
      }
    }
  }

  /** Does not wait for the response: the agent's log shows the result. */
  join(seed: string): void {
    this.#send('join', { Existing: [seed], Replay: false });
  }

  close(): void {
    this.#socket.destroy();
  }

  #send(command: string, body: object): void {
    this.#socket.write(Buffer.concat([pack({ Command: command, Seq: ++this.#seq }), pack(body)]));
  }
}
