/** A pool of Serf agents on the lan profile; their observations are parsed from their logs. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Usage, usageOf } from '../process/usage.ts';
import type { Foreign } from '../process/workplace.ts';
import { gossipKey, gossipPort, type Seat, tags, TestPool } from './pool.ts';
import { rpcPort } from './serf-rpc.ts';
import { type Sighting, type SightingKind, wallMs } from './sightings.ts';

// Not all concurrently: on two cores, a hundred agents that do not converge quickly never do, because the resulting gossip takes all
// the CPU.
const startedAtOnce = 3;
const betweenMs = 1000;

const seen: readonly (readonly [RegExp, SightingKind])[] = [
  [/serf: EventMemberJoin: (\S+)/, 'alive'],
  [/serf: EventMemberFailed: (\S+)/, 'dead'],
  [/serf: EventMemberLeave: (\S+)/, 'left'],
  [/memberlist: Suspect (\S+) has failed/, 'suspect'],
];

/** Parses a line of an agent's log into an observation of a member. */
export function sightingOf(observer: string, line: string, atMs: number): Sighting | undefined {
  for (const [pattern, kind] of seen) {
    const member = pattern.exec(line)?.[1];
    if (member !== undefined) return { observer, member, kind, atMs };
  }
  return undefined;
}

export const agentCommand = ({ name, host }: Seat): string[] => [
  'serf',
  'agent',
  `-node=${name}`,
  `-bind=${host}:${gossipPort}`,
  `-rpc-addr=${host}:${rpcPort}`,
  '-profile=lan',
  `-encrypt=${gossipKey}`,
  ...Object.entries(tags).flatMap(([tag, value]) => ['-tag', `${tag}=${value}`]),
];

export class SerfPool extends TestPool {
  readonly name = 'serf';
  readonly #agents = new Map<string, Foreign>();

  async start(): Promise<void> {
    for (const [i, seat] of this.site.seats.entries()) {
      await this.startAlone(seat);
      if (i % startedAtOnce === 0) await sleep(betweenMs);
    }
  }

  async kill(name: string): Promise<void> {
    const agent = this.#agents.get(name);
    this.#agents.delete(name);
    await agent?.kill('SIGKILL');
  }

  usage(): Promise<Usage> {
    return usageOf([...this.#agents.values()].map(({ pid }) => pid));
  }

  async startAlone(seat: Seat): Promise<void> {
    const { name, side } = seat;
    const command = [
      ...agentCommand(seat),
      ...this.seedsOf(seat).flatMap((seed) => [`-retry-join=${seed}`, '-retry-interval=2s']),
    ];
    const onLine = (line: string): void => {
      const sighting = sightingOf(name, line, wallMs());
      if (sighting !== undefined) this.sightings.add(sighting);
    };
    const options = { prefix: this.prefixOf(side), core: 1, onLine };
    this.#agents.set(name, this.site.place.startForeign(`serf ${name}`, command, options));
  }
}
