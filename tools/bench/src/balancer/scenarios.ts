/** What happens to a pool while queries arrive: one file entry a scenario, each a few lines. */
import type { Prng } from '@cluster/core';
import type { Pool, Server } from './pool.ts';

export interface Statement {
  /** The SQL text that a router sees. */
  readonly text: string;
  readonly meanMs: number;
}

/** The statements of a scenario. They may be stateful, so they are recreated for each run. */
export interface Statements {
  /** Mean service time when the load is spread evenly. */
  readonly meanMs: number;
  draw(prng: Prng, nowMs: number): Statement;
  /** The slowdown factor of this server for the statement that it starts now. */
  timesAt?(server: number, statement: Statement): number;
  /** The current arrival rate relative to the average. */
  rateAt?(nowMs: number): number;
}

export interface Course {
  readonly pool: Pool;
  readonly prng: Prng;
  readonly durationMs: number;
  /** Schedules an action at a fraction of the run time. */
  readonly at: (share: number, happens: () => void) => void;
  /** Sends the server list to every router. */
  readonly announce: () => void;
}

export interface Scenario {
  readonly name: string;
  readonly summary: string;
  readonly datacenters?: number;
  /** Share of the queries that arise in the first datacentre. */
  readonly firstShare?: number;
  /** Every query touches one key, and only its replicas have the data. */
  readonly partitioned?: boolean;
  /** Absent: queries without texts, of 10 ms each. */
  readonly statements?: () => Statements;
  begin?(course: Course): void;
}

const stricken = (pool: Pool): Server => pool.servers[Math.floor(pool.servers.length / 3)] as Server;
const unequalSpeeds = [0.5, 1, 1.5, 1, 2];
/** A server that has just started has cold caches: it begins slowly and warms up in steps. */
const coldSpeeds = [0.3, 0.5, 0.75, 1];
const warmStepMs = 500;
/** Downtime of a restarting server, as a fraction of the run. */
const awayShare = 0.05;

function warmUp(server: Server, { pool }: Course): void {
  coldSpeeds.forEach((speed, step) => pool.events.setTimer(step * warmStepMs, () => (server.speed = speed)));
}

function restart(server: Server, awayMs: number, course: Course): void {
  server.inUse = false;
  course.announce();
  course.pool.events.setTimer(awayMs, () => {
    server.inUse = true;
    warmUp(server, course);
    course.announce();
  });
}

export const scenarios: readonly Scenario[] = [
  { name: 'equal', summary: 'all servers alike' },
  {
    name: 'unequal',
    summary: 'speeds of 0.5, 1, 1.5, 1 and 2',
    begin: ({ pool }) =>
      pool.servers.forEach((server, i) => (server.speed = unequalSpeeds[i % unequalSpeeds.length] as number)),
  },
  {
    name: 'slow',
    summary: 'one server falls to a quarter of its speed',
    begin: ({ pool, at }) => at(0.2, () => (stricken(pool).speed = 0.25)),
  },
  {
    name: 'gray',
    summary: 'every fifth answer of one server comes 400 ms late, and its own figures do not show it',
    begin: ({ pool, at }) =>
      at(0.2, () => Object.assign(stricken(pool), { stalledShare: 0.2, stallMs: 400 })),
  },
  {
    name: 'failing',
    summary: 'one server answers everything with an error, at once',
    begin: ({ pool, at }) => at(0.2, () => (stricken(pool).isFailing = true)),
  },
  {
    name: 'hot key',
    summary: 'three replicas each, and one key asked for as much as one and a half servers can serve',
    partitioned: true,
  },
  {
    name: 'two datacentres',
    summary: '30 ms apart, with 65 and 35% of the demand',
    datacenters: 2,
    firstShare: 0.65,
  },
  {
    name: 'join',
    summary: 'a server joins, with cold caches',
    begin: (course) => {
      const server = stricken(course.pool);
      server.inUse = false;
      course.announce();
      course.at(0.4, () => {
        server.inUse = true;
        warmUp(server, course);
        course.announce();
      });
    },
  },
  {
    name: 'rolling restart',
    summary: 'one after another is away for a moment and comes back with cold caches',
    begin: (course) => {
      const { servers } = course.pool;
      const restarted = servers.slice(0, 10);
      restarted.forEach((server, i) =>
        course.at(0.1 + (0.85 * i) / restarted.length, () =>
          restart(server, awayShare * course.durationMs, course),
        ),
      );
    },
  },
];
