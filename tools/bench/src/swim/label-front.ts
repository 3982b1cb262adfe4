/**
 * A proxy that adds a pool's label to one member's traffic, as memberlist does since 0.3: there, too, it is a layer around the
 * transport, which prefixes the label to each packet and each stream that it dials, and strips it from incoming traffic. Debian's
 * Serf is older; behind such a proxy it can join a pool with a label.
 */
import { createSocket, type Socket } from 'node:dgram';
import { connect, createServer, type Server, type Socket as Stream } from 'node:net';

const labelType = 244;

export interface LabelFrontOptions {
  readonly label: string;
  /** The member's advertised address; the proxy listens there. */
  readonly host: string;
  /** Where the member itself is, on the same port. */
  readonly innerHost: string;
  readonly port: number;
  /**
   * `take`: the member does not support labels: the label is stripped, and unlabelled traffic is rejected. `give`: the member
   * expects a label: it is added to unlabelled traffic from members behind a proxy of the other kind.
   */
  readonly task: 'take' | 'give';
}

export class LabelFront {
  readonly #options: LabelFrontOptions;
  readonly #label: Buffer;
  readonly #socket: Socket = createSocket('udp4');
  readonly #server: Server;
  readonly #streams = new Set<Stream>();
  /** Streams that came with the label, and packets. */
  labelled = 0;
  /** Rejected because it had no label. */
  refused = 0;

  constructor(options: LabelFrontOptions) {
    this.#options = options;
    const label = Buffer.from(options.label);
    this.#label = Buffer.concat([Buffer.of(labelType, label.length), label]);
    this.#socket.on('message', (packet) => this.#pass(packet));
    this.#server = createServer((stream) => this.#accept(stream));
  }

  async start(): Promise<void> {
    const { host, port } = this.#options;
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', reject).listen(port, host, resolve);
    });
    await new Promise<void>((resolve, reject) => {
      this.#socket.once('error', reject).bind(port, host, resolve);
    });
  }

  stop(): void {
    this.#socket.close();
    this.#server.close();
    for (const stream of this.#streams) stream.destroy();
  }

  #pass(packet: Buffer): void {
    const { innerHost, port } = this.#options;
    const inner = this.#relabel(packet);
    if (inner !== null) this.#socket.send(inner, port, innerHost);
  }

  /** Responses are forwarded unchanged: in memberlist they carry no label. */
  #accept(outside: Stream): void {
    const { innerHost, port } = this.#options;
    this.#follow(outside);
    outside.once('data', (first: Buffer) => {
      outside.pause();
      const inner = this.#relabel(first);
      if (inner === null) return outside.destroy();
      const inside = this.#follow(connect(port, innerHost));
      inside.write(inner);
      outside.pipe(inside);
      inside.pipe(outside);
    });
  }

  #follow(stream: Stream): Stream {
    this.#streams.add(stream);
    return stream.on('error', () => undefined).once('close', () => this.#streams.delete(stream));
  }

  /** As the member behind expects it; null when it is refused. A stream's first bytes hold the whole label: it is short. */
  #relabel(bytes: Buffer): Buffer | null {
    const isLabelled = bytes.subarray(0, this.#label.length).equals(this.#label);
    if (isLabelled) this.labelled++;
    if (this.#options.task === 'give') return isLabelled ? bytes : Buffer.concat([this.#label, bytes]);
    if (isLabelled) return bytes.subarray(this.#label.length);
    this.refused++;
    return null;
  }
}
