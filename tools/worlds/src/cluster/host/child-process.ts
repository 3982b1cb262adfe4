/** Replaces `node:child_process` in `cluster restart`: its `--run` command restarts the simulated node `$NODE`. */
import { EventEmitter } from 'node:events';
import { facility } from './ambient.ts';

export function spawn(_command: string, { env }: { readonly env: { readonly NODE: string } }): EventEmitter {
  const child = new EventEmitter();
  void facility('shell')
    .restartNode(env.NODE)
    .then(() => child.emit('exit', 0));
  return child;
}
