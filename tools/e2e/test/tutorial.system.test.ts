/** Follows the tutorial with the packed packages, without SQL: saves its files, types its commands, and compares their output. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { commandPackages } from './command-processes.ts';
import { blocksOf, lacksNamespaces, makeHosts } from './shell.ts';
import { packedRelease, packTimeoutMs } from './testing.ts';

const ids = ['n1', 'n2', 'n3'];
const packages = [...commandPackages.filter((name) => name !== 'sql'), 'lab'];

/** The lines of an output in sorted order, without what differs from run to run. */
const comparable = (output: string): readonly string[] =>
  output
    // `cluster status` reports a busy machine.
    .replaceAll(/^n\d: slow .*\n/gm, '')
    .replaceAll(/^n\d(?:, n\d)*: (?:eventLoop|paths): .*\n/gm, '')
    // Either survivor may lead, and `exchangeDigits` changes their order.
    .replace(/^n\d: (followers: n\d has not responded for) .+/m, '$1')
    .replace(/^n\d, n\d: members/m, 'members')
    .replaceAll(/ +/g, ' ')
    .replaceAll(/-{4,}/g, '-')
    .replaceAll(/(?:leader|voter) yes \d+ (?:\d+ days|no expiry)/g, 'ready')
    .replace(/[\d. ]+n\d\/(raft:0 MESSAGE) .*(voteResponse).*(candidate → leader).*/, '$1 $2 $3')
    .trim()
    .split('\n')
    .map((line) => line.trim())
    .toSorted();

/** What the tutorial asks of a reader whose leader is not `n1`. */
const exchangeDigits = (text: string, leader: string): string =>
  text.replaceAll(/(?<=\bn|:[78]00)[123]\b/g, (digit) => ({ 1: leader, [leader]: '1' })[digit] ?? digit);

describe.skipIf(lacksNamespaces)('the tutorial', () => {
  beforeAll(async () => {
    await packedRelease();
  }, packTimeoutMs);

  it('prints what it says, from three processes to three hosts', { timeout: 600_000 }, async () => {
    const hosts = await makeHosts(ids, packages);
    onTestFinished(() => hosts.remove());
    for (const id of ids) mkdirSync(join(hosts.home(id), 'counter'));
    const blocks = blocksOf('tutorial');
    let leader = '1';
    let compared = 0;

    for (const [at, { language, code, heading }] of blocks.entries()) {
      if (language === 'js')
        writeFileSync(join(hosts.home('client'), /\w+\.mjs/.exec(code)?.[0] ?? ''), code);
      if (language !== 'sh') continue;
      if (heading.includes('Kill the leader') && code.startsWith('kill')) {
        const status = await hosts.on('client').run('npx cluster status --data data/n1');
        leader = /^n(\d)\b.* leader /m.exec(status)?.[1] ?? 'no leader';
      }
      const adapt = (text: string): string => (/^[67]\./.test(heading) ? exchangeDigits(text, leader) : text);
      const [, where = 'client'] = /^# on (.*)/.exec(code) ?? [];
      const next = blocks[at + 1];
      for (const shell of (where === 'each host' ? ids : [where]).map((host) => hosts.on(host))) {
        if (next?.language !== 'text') {
          await shell.run(adapt(code));
          continue;
        }
        const compare = async (): Promise<void> => {
          const { output } = await shell.type(adapt(code));
          expect({ code, output: comparable(output) }).toEqual({
            code,
            output: comparable(adapt(next.code)),
          });
        };
        // A reader is slower than this test, so a block that changes nothing is repeated until the cluster has settled.

        if (/ -d |^start|certs/m.test(code)) await compare();
        else await vi.waitFor(compare, { timeout: 60_000, interval: 1000 });
        compared++;
      }
    }
    expect(compared).toBe(blocks.filter(({ language }) => language === 'text').length);
    expect(compared).toBeGreaterThan(10);
  });
});
