// Runs the program of docs/guides/partitions.md on whole nodes in virtual time. Invariant: the address has at most one owner.
import { readFileSync } from 'node:fs';
import { compileFunction } from 'node:vm';
import { World } from '@cluster/sim';
import { describe, expect, it } from 'vitest';
import type { ManagerConfigInput } from '../../../src/generated/options.ts';
import { simulatedManager } from '../../../src/simulated.ts';
import type { Manager } from '../../simulated-cluster.ts';

const guide = readFileSync(new URL('../../../../../docs/guides/partitions.md', import.meta.url), 'utf8');
const [, program = ''] = /```ts part\n(let isOwner.*?)```/s.exec(guide) ?? [];

/** The guide's program, and the same with a planted bug each. All run on the same nodes, each with its own address. */
const programs = {
  guide: program,
  releasesAtStoodDown: program.replace("event.type === 'QuorumLost' || ", ''),
  reacquiresAfterStoodDown: program.replace('isOwner = false', ';'),
};
type Program = keyof typeof programs;

const voters = ['n1', 'n2', 'n3'];
const [primaryId, standbyId] = ['n3', 'n1'];
/** Few heartbeats, so that a minute passes quickly. */
const raft = { heartbeatMs: 200, electionTimeoutMinMs: 600, electionTimeoutMaxMs: 1000 };

class Site {
  readonly world = new World({ seed: 1 });
  readonly managers = new Map<string, Manager>();
  /** The changes of the guide's address, in order. */
  readonly changes: string[] = [];
  /** The programs whose address has had two owners. */
  readonly violations = new Set<Program>();

  async start(quorum: ManagerConfigInput['quorum'] = {}): Promise<this> {
    const { world, managers } = this;
    const addresses = (Object.keys(programs) as Program[]).map((name) => ({
      name,
      owners: new Set<string>(),
    }));
    for (const node of voters)
      world.spawn(node, (ports) => {
        const isFirstStart = !managers.has(node);
        const manager = simulatedManager(ports, { config: { voters, quorum, raft } });
        managers.set(node, manager);
        if (node !== primaryId && node !== standbyId) return {};
        for (const { name, owners } of addresses) {
          const address = this.#addressOf(name, owners, node);
          // A machine starts without the address.
          address.release();
          const scope = { manager, address, primaryId, isPrimary: node === primaryId, isFirstStart };
          compileFunction(programs[name], Object.keys(scope))(...Object.values(scope));
        }
        return {};
      });
    await world.settle(Promise.all([...managers.values()].map((manager) => manager.start())));
    for (const node of voters.slice(1)) await this.join(node);
    await world.pass(3000);
    return this;
  }

  at(node: string): Manager {
    return this.managers.get(node) as Manager;
  }

  async join(node: string): Promise<void> {
    await this.world.settle(this.at(node).joinCluster(`${this.world.addressOf('n1')}:7946`));
  }

  async isolatePrimary(forMs: number): Promise<void> {
    this.world.partition([['n1', 'n2'], [primaryId]]);
    await this.world.pass(forMs);
    this.world.heal();
  }

  async untilPrimaryHoldsQuorum(): Promise<void> {
    for (let s = 0; this.at(primaryId).quorum?.holdsQuorum !== true; s++) {
      if (s === 60) throw new Error('the primary has no quorum after 60 s');
      await this.world.pass(1000);
    }
  }

  #addressOf(name: Program, owners: Set<string>, node: string): { acquire(): void; release(): void } {
    return {
      acquire: () => {
        if (name === 'guide' && !owners.has(node)) this.changes.push(`${node} acquires`);
        if (owners.add(node).size > 1) this.violations.add(name);
      },
      release: () => {
        if (owners.delete(node) && name === 'guide') this.changes.push(`${node} releases`);
      },
    };
  }
}

describe('the virtual IP address of the guide', () => {
  it('moves to the standby in a partition and stays there, while both planted bugs give it two owners', async () => {
    const site = await new Site().start();
    await site.isolatePrimary(35_000);
    await site.untilPrimaryHoldsQuorum();
    expect(site.changes).toEqual(['n3 acquires', 'n3 releases', 'n1 acquires']);
    expect([...site.violations]).toEqual(['releasesAtStoodDown', 'reacquiresAfterStoodDown']);
  });

  it('returns to the primary after a short partition', async () => {
    const site = await new Site().start();
    await site.isolatePrimary(5500);
    await site.untilPrimaryHoldsQuorum();
    await site.world.pass(15_000);
    expect(site.changes).toEqual(['n3 acquires', 'n3 releases', 'n3 acquires']);
  });

  it('stays with the standby when a crashed primary restarts', async () => {
    const site = await new Site().start();
    site.world.crash(primaryId);
    await site.world.pass(20_000);
    site.world.restart(primaryId);
    await site.world.settle(site.at(primaryId).start());
    await site.join(primaryId);
    await site.untilPrimaryHoldsQuorum();
    // The simulated address outlives the crash, as it does when only the process is killed.
    expect(site.changes).toEqual(['n3 acquires', 'n1 acquires', 'n3 releases']);
  });

  it('is released when the primary stops, before the standby takes it', async () => {
    const site = await new Site().start();
    await site.world.settle(site.at(primaryId).stop());
    await site.world.pass(20_000);
    expect(site.changes).toEqual(['n3 acquires', 'n3 releases', 'n1 acquires']);
  });

  it('is released on time if the lease expires between two heartbeats', async () => {
    const site = await new Site().start({ heartbeatMs: 2000, quorumTtlMs: 4100 });
    const { world } = site;
    world.partition([['n1', 'n2'], [primaryId]]);
    while (site.at(primaryId).quorum?.holdsQuorum === true) await world.pass(10);
    await world.pass(10);
    expect(site.changes).toEqual(['n3 acquires', 'n3 releases']);
  });

  it('has two owners while the primary is suspended, as the guide says, but only one has quorum and the higher epoch', async () => {
    const site = await new Site().start();
    site.world.pause(primaryId);
    await site.world.pass(20_000);
    expect(site.violations).toContain('guide');
    const [primary, standby] = [site.at(primaryId).quorum, site.at(standbyId).quorum];
    expect([primary?.holdsQuorum, standby?.holdsQuorum]).toEqual([false, true]);
    expect(standby?.epoch).toBeGreaterThan(primary?.epoch ?? Infinity);
    site.world.resume(primaryId);
    await site.world.pass(10_000);
    expect(site.changes).toEqual(['n3 acquires', 'n1 acquires', 'n3 releases']);
  });
});
