/**
 * The child's side of the IPC protocol. Every message has a `kind`. A `call` gets a `reply` with its ID, and all other kinds are one-way.
 * This file is small, because every bundle contains it.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Address, ClusterError } from '@cluster/core';
import { startProfile, stopProfile } from './profile.ts';

/** The environment variable with the configuration, as JSON. */
export const configVariable = 'PROGRAM_CONFIG';

/** A bare Raft replica has no gossip address. */
export interface NodeAddresses {
  readonly gossip?: Address;
  readonly transport: Address;
}

/** The messages that every node sends. */
export type NodeMessage<Status> =
  | ({ readonly kind: 'ready' } & NodeAddresses)
  | { readonly kind: 'status'; readonly status: Status };

/** Asks a program to finish its work, and to exit with code 0. */
export interface Stop {
  readonly kind: 'stop';
}

export interface Call {
  readonly kind: 'call';
  readonly id: number;
  readonly method: string;
  readonly argument: unknown;
}

export interface Reply {
  readonly kind: 'reply';
  readonly id: number;
  readonly value?: unknown;
  readonly error?: string;
}

export type Methods = Readonly<Record<string, (argument: never) => unknown>>;

/** Makes this process exit with its parent, and on any uncaught error. @returns its configuration. */
export function attachToParent(): unknown {
  process.on('disconnect', () => process.exit()).on('uncaughtException', failWith);
  // The parent may have died before this process started.
  if (!process.connected) process.exit();
  return JSON.parse(process.env[configVariable] ?? '');
}

/** The parent reports the exit code and standard error. */
export function failWith(error: unknown): never {
  console.error(ClusterError.is(error) && error.fault !== 'bug' ? error.line : error);
  process.exit(1);
}

export function tellParent(message: { readonly kind: string }): void {
  if (process.connected) process.send?.(message);
}

/** Handles the parent's messages. After `stop`, the process sends its queued messages and exits. */
export function obeyParent(stop: () => Promise<unknown>, handle?: (message: never) => unknown): void {
  const obey = async (message: { readonly kind: string }): Promise<void> => {
    if (message.kind !== 'stop') {
      await handle?.(message as never);
      return;
    }
    await stop();
    process.disconnect?.();
  };
  process.on('message', (message: { readonly kind: string }) => void obey(message).catch(failWith));
}

/** Methods that every process serves. `cpuUs`: its CPU time so far. `rss`: its resident memory, in bytes. */
const common: Methods = {
  startProfile,
  stopProfile,
  rss: (): number => process.memoryUsage.rss(),
  cpuUs: (): number => {
    const { user, system } = process.cpuUsage();
    return user + system;
  },
};

/** Serves the calls of a {@link Remote} until the parent exits. Node queues earlier calls, as long as nothing else listens for messages. */
export function serveParent(methods: Methods): void {
  const reply: (message: Reply) => void = tellParent;
  const serve = async ({ id, method, argument }: Call): Promise<void> => {
    try {
      const run = methods[method] ?? common[method];
      if (run === undefined) throw new Error(`The program has no method ${method}.`);
      reply({ kind: 'reply', id, value: await run(argument as never) });
    } catch (error) {
      const { code, message, stack = String(error) } = Object(error) as NodeJS.ErrnoException;
      reply({ kind: 'reply', id, error: code === undefined ? stack : `${code}: ${message}` });
    }
  };
  process.on('disconnect', () => process.exit());
  process.on('message', (message: Call | Stop) => void (message.kind === 'call' && serve(message)));
}

interface Manager {
  readonly gossipAddress: Address;
  readonly transportAddress: Address;
  start(): Promise<unknown>;
  joinCluster(seeds: string[]): Promise<unknown>;
}

/** @param seeds none for the first node. */
export async function startAndJoin(
  manager: Manager,
  seeds: readonly string[],
): Promise<Required<NodeAddresses>> {
  await manager.start();
  if (seeds.length > 0) await manager.joinCluster([...seeds]);
  return { gossip: manager.gossipAddress, transport: manager.transportAddress };
}

export interface NodeService {
  readonly addresses: NodeAddresses;
  readonly statusEveryMs: number;
  readonly status: () => unknown;
  readonly handle: (message: never) => unknown;
  readonly stop: () => Promise<unknown>;
}

/** Reports a node of a {@link ProcessCluster} as ready, and then its status until it is stopped. */
export async function serveNode({
  addresses,
  statusEveryMs,
  status,
  handle,
  stop,
}: NodeService): Promise<void> {
  const tell: (message: NodeMessage<unknown>) => void = tellParent;
  const stopping = new AbortController();
  obeyParent(() => (stopping.abort(), stop()), handle);
  tell({ kind: 'ready', ...addresses });
  for (; !stopping.signal.aborted; await sleep(statusEveryMs))
    tell({ kind: 'status', status: await status() });
}
