/**
 * A rolling upgrade of a pool with a label and a key, from a former version to the current one. Each version must accept joins from
 * the other, and they must keep exchanging state.
 */
import type { Workplace } from '../process/workplace.ts';
import { MixedMembers } from './mixed-members.ts';
import type { Expect } from './neighbours.ts';
import { gossipPort } from './pool.ts';

const names = ['u1', 'u2', 'u3', 'u4', 'u5'];
const gossipKeys = [Buffer.alloc(32, 3).toString('base64')];
// Several exchanges between each two replacements.
const pushPullPeriodMs = 2000;
const betweenMs = 6000;

export interface UpgradePrograms {
  /** The bundled program of current members. */
  readonly now: string;
  readonly former: string;
}

export async function upgradedPool(
  place: Workplace,
  programs: UpgradePrograms,
  expect: Expect,
): Promise<void> {
  const members = new MixedMembers(place, programs.now);
  const hostOf = (name: string): string => `127.70.75.${name.slice(1)}`;
  const start = (name: string, through: string | null, program: string): Promise<void> =>
    members.startOurs(
      { name, label: 'east', gossipKeys, pushPullPeriodMs, bind: { host: hostOf(name), port: gossipPort } },
      through === null ? [] : [`${hostOf(through)}:${gossipPort}`],
      program,
    );
  const replace = async (name: string, through: string, program: string): Promise<void> => {
    await members.look();
    await members.leave(name);
    await start(name, through, program);
  };
  const areWhole = (): Promise<boolean> => members.allSee(names, 'alive');
  try {
    for (const [i, name] of names.entries()) await start(name, i === 0 ? null : 'u1', programs.former);
    await expect('five of the former version have met', areWhole);
    for (const [i, name] of names.entries()) {
      await replace(name, names[(i + 1) % names.length] as string, programs.now);
      await expect(
        `${name} of today joins through ${i < names.length - 1 ? 'a former one' : 'one of today'}`,
        areWhole,
      );
      if (i === 0) {
        await replace('u3', name, programs.former);
        await expect('a former one joins through one of today', areWhole);
      }
      await new Promise((resolve) => setTimeout(resolve, betweenMs));
      await expect('and seconds later all are there', areWhole);
    }
    await members.look();
    const deaths = members.sightings.filter(({ kind }) => kind === 'dead');
    await expect('nobody was ever declared dead', () => Promise.resolve(deaths.length === 0));
  } finally {
    await members.killAll();
  }
}
