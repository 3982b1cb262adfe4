/**
 * Queries that differ in what they cost: what a router can learn. In a mix, 80% take 1 ms, 15% take 10 ms and 5% take 200 ms, in 13 texts.
 */
import type { Prng } from '@cluster/core';
import type { Course, Scenario, Statement, Statements } from './scenarios.ts';

const texts = (name: string, count: number, meanMs: number): readonly Statement[] =>
  Array.from({ length: count }, (_, i) => ({ text: `${name} ${i}`, meanMs }));
const [light, medium, heavy] = [texts('light', 7, 1), texts('medium', 3, 10), texts('heavy', 3, 200)];
const mediumShare = 0.15;
const heavyShare = 0.05;

const drawMix = (prng: Prng, share = heavyShare): Statement => {
  const draw = prng.float();
  const among = draw < share ? heavy : draw < share + mediumShare ? medium : light;
  return prng.pick(among) as Statement;
};

const mixMeanMs = 12.3;
const mix = (): Statements => ({ meanMs: mixMeanMs, draw: (prng) => drawMix(prng) });

/**
 * The heavy statements take four times as long at servers without their index.
 * @param apart each has its index at other servers.
 */
const indexed = (withIndex: number, servers: number, apart: boolean) => (): Statements => ({
  meanMs: 2.3 + (10 * (withIndex + 4 * (servers - withIndex))) / servers,
  draw: (prng) => drawMix(prng),
  timesAt: (server, statement) => {
    const at = heavy.indexOf(statement);
    const first = apart ? at * withIndex : 0;
    return at === -1 || (server >= first && server < first + withIndex) ? 1 : 4;
  },
});

const dayMs = 20_000;
/** Load and the share of heavy statements go up and down, one after the other. */
const day = (): Statements => ({
  meanMs: mixMeanMs,
  draw: (prng, nowMs) => drawMix(prng, heavyShare * (1 + 0.25 * Math.cos((2 * Math.PI * nowMs) / dayMs))),
  rateAt: (nowMs) => 1 + 0.15 * Math.sin((2 * Math.PI * nowMs) / dayMs),
});

/** One text, which takes 1 ms, or with one of its parameters 200 ms. */
const parameter = (isSeen: boolean) => (): Statements => ({
  meanMs: 10.95,
  draw: (prng) => {
    const isHeavy = prng.chance(heavyShare);
    return { text: isSeen && isHeavy ? 'large' : 'small', meanMs: isHeavy ? 200 : 1 };
  },
});

const changeMs = 4000;
/** The statement texts swap their costs. */
const changing = (): Statements => ({
  meanMs: mixMeanMs,
  draw: (prng, nowMs) => {
    const { meanMs } = drawMix(prng);
    const class_ = meanMs === 1 ? 0 : meanMs === 10 ? 1 : 2;
    const names = [light, medium, heavy][(class_ + Math.floor(nowMs / changeMs)) % 3] as readonly Statement[];
    return { text: (prng.pick(names) as Statement).text, meanMs };
  },
});

const sets = texts('set', 40, 4);
const setsKept = 8;
/** A server caches its most recently used data sets; any other takes five times as long. */
const caches = (): Statements => {
  const kept = new Map<number, string[]>();
  return {
    meanMs: 4 * (1 + (4 * (sets.length - setsKept)) / sets.length),
    draw: (prng) => prng.pick(sets) as Statement,
    timesAt: (server, { text }) => {
      const before = kept.get(server) ?? [];
      kept.set(server, [text, ...before.filter((one) => one !== text)].slice(0, setsKept));
      return before.includes(text) ? 1 : 5;
    },
  };
};

const speeds = [0.5, 1, 2];
const unequal = ({ pool }: Course): void =>
  pool.servers.forEach((server, i) => (server.speed = speeds[i % speeds.length] as number));
const one = (): Statements => ({ meanMs: 10, draw: () => ({ text: 'one', meanMs: 10 }) });
const coldTimes = 8;
const coldSteps = 12;

/** With ten servers, unless stated otherwise. */
export const statementScenarios: readonly (Scenario & { readonly servers?: number })[] = [
  { name: 'one statement', summary: 'all take 10 ms', statements: one },
  {
    name: 'one statement, unequal',
    summary: 'the same, at speeds of 0.5, 1 and 2',
    statements: one,
    begin: unequal,
  },
  { name: 'mix', summary: '80% take 1 ms, 15% take 10 ms and 5% take 200 ms, in 13 texts', statements: mix },
  { name: 'mix, unequal', summary: 'the mix, at speeds of 0.5, 1 and 2', statements: mix, begin: unequal },
  {
    name: 'index',
    summary:
      'the mix; each heavy one has an index at three of ten servers, and takes 4 times as long elsewhere',
    statements: indexed(3, 10, true),
  },
  {
    name: 'index, 3 servers',
    summary:
      'the mix; one of three servers has an index for the heavy ones, which take 4 times as long elsewhere',
    servers: 3,
    statements: indexed(1, 3, false),
  },
  {
    name: 'day',
    summary: 'the mix; its load and its share of heavy ones go up and down within 20 s',
    statements: day,
  },
  {
    name: 'noisy neighbour',
    summary: 'the mix; one server falls to 30% of its speed',
    statements: mix,
    begin: ({ pool, at }) => at(0.4, () => ((pool.servers[3] as { speed: number }).speed = 0.3)),
  },
  {
    name: 'cold server',
    summary: 'the mix; a server joins, which is 8 times as slow at first and warm after 6 s',
    statements: mix,
    begin: ({ pool, at, announce }) => {
      const server = pool.servers[3] as { speed: number; inUse: boolean };
      server.inUse = false;
      announce();
      at(0.4, () => {
        server.inUse = true;
        for (let step = 0; step <= coldSteps; step++)
          pool.events.setTimer(
            (step * 6000) / coldSteps,
            () => (server.speed = coldTimes ** (step / coldSteps - 1)),
          );
        announce();
      });
    },
  },
  {
    name: 'parameter',
    summary: 'a parameter decides whether a statement takes 1 or 200 ms',
    statements: parameter(true),
  },
  {
    name: 'hidden parameter',
    summary: 'the same, and the router does not see it',
    statements: parameter(false),
  },
  { name: 'changing', summary: 'the mix; its texts change places every 4 s', statements: changing },
  {
    name: 'caches',
    summary: '40 sets of data, of which a server keeps 8; others take 5 times as long',
    statements: caches,
  },
];
