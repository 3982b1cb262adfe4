/** What our members may meet in third-party pools, tested with real Serf agents: a label, and names that are not valid here. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Workplace } from '../process/workplace.ts';
import { LabelFront } from './label-front.ts';
import { MixedMembers } from './mixed-members.ts';
import { gossipPort } from './pool.ts';
import { wallMs } from './sightings.ts';

export type Expect = (what: string, reached: () => Promise<boolean>) => Promise<void>;

const at = (host: string): string => `${host}:${gossipPort}`;

async function expectQuiet(
  members: MixedMembers,
  all: readonly string[],
  quietSeconds: number,
  expect: Expect,
): Promise<void> {
  const fromMs = wallMs();
  await sleep(quietSeconds * 1000);
  await expect(`for ${quietSeconds} s nobody is suspected`, async () => {
    const isQuiet = await members.isQuietSince(fromMs);
    return isQuiet && (await members.allSee(all, 'alive'));
  });
}

/** An agent of Serf and two of ours under a label. Serf joins through one of ours, and one of ours through Serf. */
export async function labelledPool(
  place: Workplace,
  program: string,
  quietSeconds: number,
  expect: Expect,
): Promise<void> {
  const members = new MixedMembers(place, program);
  const label = 'east';
  const host = (i: number): string => `127.70.73.${i}`;
  const innerHost = (i: number): string => `127.70.73.${100 + i}`;
  const fronts = ([1, 2, 3] as const).map(
    (i) =>
      new LabelFront({
        label,
        host: host(i),
        innerHost: innerHost(i),
        port: gossipPort,
        task: i === 1 ? 'take' : 'give',
      }),
  );
  const ours = (i: number, seeds: readonly string[]): Promise<void> => {
    const bind = { host: innerHost(i), port: gossipPort };
    return members.startOurs(
      { name: `o${i}`, label, bind, advertise: { host: host(i), port: gossipPort } },
      seeds,
    );
  };
  try {
    for (const front of fronts) await front.start();
    await ours(2, []);
    members.startAgent('s1', innerHost(1), [
      `-bind=${at(innerHost(1))}`,
      `-advertise=${at(host(1))}`,
      `-retry-join=${at(host(2))}`,
      '-retry-interval=1s',
    ]);
    const all = ['s1', 'o2', 'o3'];
    await expect('Serf joins through one of ours', () => members.allSee(['s1', 'o2'], 'alive'));
    await expect('one of ours joins through Serf', async () => {
      if (!members.ours.has('o3')) await ours(3, [at(host(1))]);
      return members.allSee(all, 'alive');
    });
    await expectQuiet(members, all, quietSeconds, expect);
    const [serfs] = fronts;
    await expect('and ours wrote the label before all that they sent to Serf', () =>
      Promise.resolve(serfs !== undefined && serfs.labelled > 0 && serfs.refused === 0),
    );
  } finally {
    await members.killAll();
    for (const front of fronts) front.stop();
  }
}

/** Agents of Serf whose names have a tab or 200 bytes: one of ours joins their pool all the same, and is left alone. */
export async function oddlyNamedPool(
  place: Workplace,
  program: string,
  quietSeconds: number,
  expect: Expect,
): Promise<void> {
  const members = new MixedMembers(place, program);
  const host = (i: number): string => `127.70.74.${i}`;
  try {
    for (const [i, name] of ['s1', 'a\tb', 'n'.repeat(200)].entries())
      members.startAgent(name, host(i + 1), [
        `-bind=${at(host(i + 1))}`,
        ...(i === 0 ? [] : [`-retry-join=${at(host(1))}`, '-retry-interval=1s']),
      ]);
    await expect("Serf's agents have met", async () => {
      const lines = (await members.serf('s1', 'members')).split('\n');
      return lines.filter((line) => / alive\b/.test(line)).length === 3;
    });
    const bind = { host: host(4), port: gossipPort };
    await members.startOurs({ name: 'o4', bind }, [at(host(1))]);
    const all = ['s1', 'o4'];
    await expect('ours joins, and all list it', () => members.allSee(all, 'alive'));
    await expectQuiet(members, all, quietSeconds, expect);
  } finally {
    await members.killAll();
  }
}
