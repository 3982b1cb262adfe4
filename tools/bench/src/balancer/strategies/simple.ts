/** Least connections over all servers (HAProxy, NGINX), and over two random ones (Envoy's least request). */
import type { Strategy } from '../router.ts';
import { Rival } from './rival.ts';

class LeastConnections extends Rival {
  protected choose(candidates: readonly number[]): number {
    return this.lowest(candidates, (server) => this.inFlight[server] as number);
  }
}

class TwoChoices extends Rival {
  protected choose(candidates: readonly number[]): number {
    return this.lowest(this.twoOf(candidates), (server) => this.inFlight[server] as number);
  }
}

export const leastConnections: Strategy = {
  name: 'least connections',
  make: (context) => new LeastConnections(context),
};
export const twoChoices: Strategy = { name: 'two choices', make: (context) => new TwoChoices(context) };
