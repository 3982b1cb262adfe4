/** Members of ours and agents of Serf in one pool, on the lan preset, each a process of its own on loopback. */
import { execFile } from 'node:child_process';
import type { Remote } from '@cluster/programs';
import { killAll } from '../process/remotes.ts';
import type { Foreign, Workplace } from '../process/workplace.ts';
import type { MemberOrder, MemberView } from './node-protocol.ts';
import { sightingOf } from './serf-pool.ts';
import { type Sighting, wallMs } from './sightings.ts';

export type SerfStatus = 'alive' | 'failed' | 'left';
const ourWords: Readonly<Record<SerfStatus, string>> = { alive: 'Alive', failed: 'Dead', left: 'Left' };

export class MixedMembers {
  readonly agents = new Map<string, Foreign>();
  readonly ours = new Map<string, Remote>();
  readonly sightings: Sighting[] = [];
  /** Events that agents have reported, as `name user-event: …`. */
  readonly serfEvents: string[] = [];
  readonly userEvents: string[] = [];
  readonly #place: Workplace;
  readonly #program: string;
  readonly #hosts = new Map<string, string>();

  /** @param program of members of ours, bundled. */
  constructor(place: Workplace, program: string) {
    this.#place = place;
    this.#program = program;
  }

  /** @param host where it answers `serf`'s commands, and gossips unless `args` say otherwise. */
  startAgent(name: string, host: string, args: readonly string[]): void {
    this.#hosts.set(name, host);
    const onLine = (line: string): void => {
      const sighting = sightingOf(name, line, wallMs());
      if (sighting !== undefined) this.sightings.push(sighting);
      const event = /Received event: (.*)/.exec(line)?.[1];
      if (event !== undefined) this.serfEvents.push(`${name} ${event}`);
    };
    const command = ['serf', 'agent', `-node=${name}`, `-rpc-addr=${host}:7373`, '-profile=lan', ...args];
    this.agents.set(name, this.#place.startForeign('serf', command, { onLine }));
  }

  /** Resolves when it has joined. */
  async startOurs(
    config: MemberOrder['config'],
    seeds: readonly string[],
    program = this.#program,
  ): Promise<void> {
    const remote = this.#place.start(config.name, program);
    this.ours.set(config.name, remote);
    await remote.call('start', [{ config: { preset: 'lan', ...config }, seeds }] satisfies MemberOrder[]);
  }

  /** Serf's command line against an agent; gives what it printed, also where it failed. */
  serf(agent: string, command: string, ...args: readonly string[]): Promise<string> {
    return new Promise((resolve) => {
      execFile(
        'serf',
        [command, `-rpc-addr=${this.#hosts.get(agent)}:7373`, ...args],
        { timeout: 20_000 },
        (_error, out, err) => resolve(out + err),
      );
    });
  }

  /** Whether all running members see all of these members with that status. */
  async allSee(members: readonly string[], as: SerfStatus): Promise<boolean> {
    const lists = [...this.agents.keys()].map(async (agent) => {
      const lines = (await this.serf(agent, 'members')).split('\n').map((line) => line.split(/\s+/));
      return members.every((name) => lines.some(([first, , status]) => first === name && status === as));
    });
    const views = [...this.ours].map(async ([name, remote]) => {
      const { states } = await remote.call<MemberView>('view', name);
      return members.every((member) => states[member] === ourWords[as]);
    });
    return (await Promise.all([...lists, ...views])).every((sees) => sees);
  }

  /** Collects our members' observations since the last poll. */
  async look(): Promise<void> {
    for (const remote of this.ours.values()) {
      this.sightings.push(...(await remote.call<Sighting[]>('sightings')));
      this.userEvents.push(...(await remote.call<string[]>('userEvents')));
    }
  }

  /** Whether no member has been suspected, or worse, since `fromMs`. */
  async isQuietSince(fromMs: number): Promise<boolean> {
    await this.look();
    return this.sightings.every(({ atMs, kind }) => atMs < fromMs || kind === 'alive');
  }

  /** Ends a member of either kind with SIGKILL. */
  async kill(name: string): Promise<void> {
    const member = this.ours.get(name) ?? this.agents.get(name);
    this.ours.delete(name);
    this.agents.delete(name);
    await member?.kill('SIGKILL');
  }

  /** One of ours leaves gracefully, and its process ends. */
  async leave(name: string): Promise<void> {
    await this.ours.get(name)?.call('leave', name);
    await this.kill(name);
  }

  killAll(): Promise<void> {
    return killAll([...this.ours.values(), ...this.agents.values()]);
  }
}
