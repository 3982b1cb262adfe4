import type {
  ClusterClient,
  ClusterNetworkManager,
  ConnectOptions,
  CreateOptions,
  ShardInput,
} from '@cluster/manager/node';
import type { ScriptReader } from '@cluster/sql';
import { expectTypeOf, it } from 'vitest';

/** `map()` passes the index as the second argument. */
type MapCallback<T> = (value: T, index: number) => unknown;

// The `types` check verifies these.
it('functions that were released with one parameter can be passed to map()', () => {
  expectTypeOf<typeof ClusterNetworkManager.create>().toExtend<MapCallback<CreateOptions>>();
  expectTypeOf<typeof ClusterClient.connect>().toExtend<MapCallback<ConnectOptions>>();
  expectTypeOf<typeof ScriptReader.read>().toExtend<MapCallback<string>>();
});

it('a program can still read the shards of its options as an array', () => {
  expectTypeOf<CreateOptions['shards']>().toEqualTypeOf<readonly ShardInput[] | undefined>();
});
