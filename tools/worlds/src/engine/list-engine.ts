/** A storage engine with one list, in one file of a simulated disk. */
import { packPlain, type Prng, unpackPlain } from '@cluster/core';
import type { EngineResult, QueryEngine } from '@cluster/manager/node';
import type { World } from '@cluster/sim';

export interface ListState {
  readonly list: readonly string[];
  readonly metadata: ReadonlyMap<string, Uint8Array>;
}

export interface ListEngineOptions {
  readonly disk: ReturnType<World['diskOf']>;
  readonly path: string;
  readonly prng: Prng;
  /** The engine is about to append an element that it has already. */
  readonly onDuplicate: (element: string) => void;
  /** Sees the state after the start and after each change. */
  readonly onState: (state: ListState) => void;
}

const empty: ListState = { list: [], metadata: new Map() };

/** `APPEND element bytes` returns the element's position and so much padding. It is rejected at every fifth index of the Raft log. */
export function openListEngine(options: ListEngineOptions): QueryEngine<[string]> {
  const { disk, onDuplicate, onState, path, prng } = options;
  const file = disk.names.get(path);
  let state =
    typeof file === 'object' ? (unpackPlain(file.current.read(0, file.current.length)) as ListState) : empty;
  const flush = (): void => disk.writeFile(path, packPlain(state));
  onState(state);
  flush();
  return {
    apply(batch) {
      const execute = (): ListState => {
        const [list, metadata] = [[...state.list], new Map(state.metadata)];
        const results = batch.entries.map(({ command: { params }, index }): EngineResult => {
          if (index % 5 === 0) return Object.assign(new Error('unlucky'), { code: 'UNLUCKY', index });
          const element = String(params[0]);
          if (list.includes(element)) onDuplicate(element);
          return { rows: [[list.push(element) - 1, 'x'.repeat(Number(params[1]))]] };
        });
        for (const [key, value] of batch.complete(results))
          if (value === null) metadata.delete(key);
          else metadata.set(key, value);
        return { list, metadata };
      };
      // The transaction is retried.
      if (prng.chance(0.2)) execute();
      onState((state = execute()));
      // A crash loses the latest batches, which the Raft log then replays.
      if (prng.chance(0.2)) flush();
    },
    read: () => ({ columns: ['element'], rows: state.list.map((element) => [element]) }),
    metadata: () => state.metadata.values(),
    snapshot: () => state.list.map((element): [string] => [element]),
    async install(batches) {
      const list = (await Array.fromAsync(batches)).flat().map(([element]) => element);
      onState((state = { ...empty, list }));
    },
    flush,
    close: () => undefined,
  };
}
