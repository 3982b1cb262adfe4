/** Gossiped metadata: a key that one node sets reaches another. */
import { pick } from '../mix.ts';
import type { NodeOperation } from './operation.ts';

export async function metadata({ api, deployment, id, prng, process }: NodeOperation): Promise<void> {
  const reader = pick(prng, deployment.members);
  api.metadata.set(id, 'set');
  try {
    for (let waitMs = 200; waitMs < 5000; waitMs *= 2) {
      await process.sleep(waitMs);
      const seen = reader.process?.api.metadata;
      if (seen?.entries(process.name).has(id) === true && seen.get(id, process.name) === 'set') return;
    }
    throw new Error(`${reader.name} does not see the key ${id}`);
  } finally {
    api.metadata.delete(id);
  }
}
