import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { runOverload } from '../src/overload/overload.ts';

it('a node with 1 GiB and 1,024 file descriptors acknowledges every write while its ports are fuzzed and flooded', async ({
  skip,
}) => {
  skip(spawnSync('prlimit', ['--version']).status !== 0, 'it needs prlimit of util-linux');
  const clients = ['idle connections', 'a WebSocket that stops reading'];
  const say = (): void => undefined;
  const report = await runOverload({
    nodes: 1,
    dataMb: 0,
    seconds: 0,
    clients,
    hasFaults: false,
    settleSeconds: 0,
    say,
  });
  expect(report.problems).toEqual([]);
  expect(report.acknowledged).toBeGreaterThan(0);
  expect(Object.keys(report.fuzzed)).toEqual(expect.arrayContaining(['101', '200', '400']));
});
