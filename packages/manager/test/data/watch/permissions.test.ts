import { describe, expect, it } from 'vitest';
import type { ManagerConfigInput } from '../../../src/generated/options.ts';
import { consume, Stage } from './stage.ts';

type Rules = NonNullable<ManagerConfigInput['clients']>[string];

const missing = 'MANAGER_RIGHT_MISSING';

describe.each(['n1', 'gateway'])('a client of %s', (entry) => {
  async function start(web: Rules) {
    const stage = await Stage.start(['n1', 'gateway'], { clients: { web } });
    await stage.world.settle(stage.at('n1').enableWatch({ group: 3, tables: ['kv'] }));
    const client = await stage.client([entry]);
    const codes = async (group: number): Promise<string[]> => [
      (await stage.outcome(client.watch({ group }).next())).code,
      (await stage.outcome(client.enableWatch({ group, tables: ['kv'] }))).code,
    ];
    return { stage, client, codes };
  }

  it.each<[Rules, string[]]>([
    [{}, [missing, 'ok', missing, 'ok']],
    [{ changes: true, may: 'read' }, ['ok', missing, 'ok', missing]],
    [{ changes: true, databases: ['stock'] }, [missing, missing, 'ok', 'ok']],
  ])('with the permissions %o gets %o', async (rules, expected) => {
    const { codes } = await start(rules);
    expect([...(await codes(0)), ...(await codes(3))]).toEqual(expected);
  });

  it('watches its default database if it names none', async () => {
    const { client, stage } = await start({ changes: true, databases: ['stock'] });
    await stage.write('n1', 'SET main 1');
    await stage.world.settle(client.enableWatch({ tables: ['kv'] }));
    await stage.world.settle(client.query('SET own 1'));
    const { seen } = consume(client.watch());
    await stage.world.pass(500);
    expect(seen).toEqual(['reset', 'copy own=1']);
  });

  it('fails if no node knows its default database', async () => {
    const { client, stage } = await start({ changes: true, databases: ['typo'] });
    expect((await stage.outcome(client.watch().next())).code).toBe('MANAGER_GROUP_UNAVAILABLE');
  });

  it.each([...new Set(['n1', entry])])(
    'is refused if %s has a Query handler, but a node is not',
    async (handling) => {
      const { client, codes, stage } = await start({ changes: true });
      const [open, own] = [consume(client.watch()), consume(stage.at('gateway').watch())];
      await stage.world.pass(100);
      stage.at(handling).onMessage('Query', () => ({ kind: 'QueryResult', nodeId: handling }));
      expect(new Set([...(await codes(0)), ...(await codes(3))])).toEqual(new Set(['MANAGER_WATCH_REFUSED']));
      await stage.world.pass(6000);
      expect([open.end, own.end]).toEqual(['MANAGER_WATCH_REFUSED', null]);
    },
  );
});
