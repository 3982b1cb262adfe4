import { expect, it } from 'vitest';
import { greedyClients } from '../src/overload/greedy-clients.ts';
import { runOverload } from '../src/overload/overload.ts';

const seconds = Number(process.env['OVERLOAD_SECONDS'] ?? 600);

it(
  'three nodes with 1 GiB each survive simultaneous greedy clients, fuzzing, full disks and restarts',
  { timeout: 1000 * (seconds + 1200) },
  async ({ skip }) => {
    skip(
      process.platform !== 'linux' || process.getuid?.() !== 0,
      'it mounts file systems, which needs root on Linux',
    );
    const clients = Object.keys(greedyClients);
    const report = await runOverload({
      nodes: 3,
      dataMb: 200,
      seconds,
      clients,
      hasFaults: true,
      settleSeconds: 120,
      say: console.log,
    });
    console.log(JSON.stringify(report));
    expect(report.problems).toEqual([]);
    expect(report.acknowledged).toBeGreaterThan(seconds / 2);
  },
);
