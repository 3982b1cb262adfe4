/** Replaces HTTP and the Unix socket between a `cluster` command and the admin commands of its node. The code at both ends is real. */
import { EventEmitter, on } from 'node:events';
import * as managerOnNode from '@cluster/manager/node';
import type { Manager } from '../node-process.ts';
import { facility } from './ambient.ts';

/** One direction of a connection. Each chunk is a whole body or line. */
class Body extends EventEmitter {
  statusCode = 200;
  headers: object = {};
  readonly #chunks = on(this, 'data');

  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer> {
    for await (const [chunk] of this.#chunks) {
      if (chunk === null) return;
      if (chunk instanceof Error) throw chunk;
      yield Buffer.from(chunk as string);
    }
  }

  /** @param chunk null ends the body. */
  push(chunk: string | Error | null): void {
    this.emit('data', chunk);
  }

  destroy(error: Error): void {
    this.push(error);
  }
}

type AdminCommands = (manager: Manager) => Record<string, (request: Body, response: object) => Promise<void>>;

export const socketOfRunning = async (path: string): Promise<object> => ({ path });
export const whyUnreachable = (_dataDir: string, cause: Error): string => cause.message;
export const noNodeAdvice = 'Start the node.';

export async function* createInterface({ input }: { readonly input: Body }): AsyncGenerator<string> {
  for await (const line of input) yield line.toString();
}

export function request(
  { socketPath, path }: { readonly socketPath: string; readonly path: string },
  onResponse: (response: Body) => void,
): object {
  const shell = facility('shell');
  const node = shell.nodeOn(socketPath);
  const [call, sent, received] = [new EventEmitter(), new Body(), new Body()];
  let [hasResponded, timeoutMs] = [false, Infinity];
  const toNode = (deliver: () => unknown): void => void node.call(deliver);
  const respond = (chunk?: string): void =>
    shell.later(() => {
      if (!hasResponded) onResponse(received);
      hasResponded = true;
      if (chunk !== undefined) received.push(chunk);
    });
  const response = Object.assign(new EventEmitter(), {
    writeHead: (statusCode: number, headers: object) => Object.assign(received, { statusCode, headers }),
    flushHeaders: respond,
    write: respond,
    end: respond,
  });
  const serve = async (manager: Manager): Promise<void> => {
    // `build.ts` adds this export.
    const { adminCommands } = managerOnNode as unknown as { readonly adminCommands: AdminCommands };
    const command = adminCommands(manager)[path];
    if (command !== undefined) await command(sent, response);
    else respond(path === '/status' ? JSON.stringify(await manager.status()) : 'ok');
  };
  const connect = async (): Promise<void> => {
    const result = await node.call(serve, timeoutMs);
    if (result.ok) received.push(null);
    else if (hasResponded) received.push(new Error(result.error));
    else call.emit('error', new Error(result.error));
    call.emit('close');
  };
  shell.later(() => void connect());
  return Object.assign(call, {
    setTimeout: (limitMs: number) => (timeoutMs = limitMs),
    write: (line: string) => toNode(() => sent.push(line)),
    end: (body = '') => {
      sent.push(body);
      sent.push(null);
    },
    destroy: () =>
      toNode(() => {
        sent.push(null);
        response.emit('close');
      }),
  });
}
