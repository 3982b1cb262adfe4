/** Feeds the real metrics of nodes to `promtool`, with the alerting rules of deploy/. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const rules = fileURLToPath(new URL('../../../deploy/alerts.yaml', import.meta.url));
export const lacksPromtool: boolean = spawnSync('promtool', ['--version']).error !== undefined;

/** `/metrics` of each target. Null: it does not respond. */
export interface Scrape {
  readonly atMs: number;
  readonly pages: Readonly<Record<string, string | null>>;
}

/** Counters, log indexes and ages. */
const growing = /^\w+(?:_total|_bucket|_index|_in_doubt_seconds|_applying_seconds)\{/;
const minutes = { before: 5, during: 25 };

function samplesOf({ pages }: Scrape): ReadonlyMap<string, number> {
  const used = readFileSync(rules, 'utf8');
  const samples = new Map<string, number>();
  for (const [instance, page] of Object.entries(pages))
    for (const [, name = '', labels = '', value] of `up ${Number(page !== null)}\n${page}`.matchAll(
      /^(\w+)(?:\{(.*)\})? (\S+)$/gm,
    ))
      if (used.includes(name))
        samples.set(`${name}{job="db",instance="${instance}",${labels}}`, Number(value));
  return samples;
}

/** The alerts that fire if an outage continues as it did from the first scrape to the second. That of a shard reads `ReplicaStands 3`. */
export function firingAlerts(before: Scrape, first: Scrape, second: Scrape = first): readonly string[] {
  const [healthy, early, late] = [samplesOf(before), samplesOf(first), samplesOf(second)];
  const input = [...new Set([...healthy.keys(), ...late.keys()])].map((series) => {
    const [start, value] = [healthy.get(series), late.get(series)];
    const growth = growing.test(series) ? Math.max(0, (value ?? 0) - (early.get(series) ?? Infinity)) : 0;
    const perMinute = (60_000 * growth) / Math.max(1, second.atMs - first.atMs);
    const head = `${start ?? '_'}x${minutes.before}`;
    return {
      series,
      values: `${head} ${value === undefined ? 'stale' : `${value}+${perMinute}x${minutes.during}`}`,
    };
  });
  // promtool reports the samples that differ from the expected ones.
  const query = {
    expr: 'count by (alertname, group) (ALERTS{alertstate="firing"})',
    eval_time: `${minutes.before + minutes.during}m`,
    exp_samples: [],
  };
  const directory = mkdtempSync(join(tmpdir(), 'alerts-'));
  const file = join(directory, 'test.json');
  const test = { interval: '1m', input_series: input, promql_expr_test: [query] };
  writeFileSync(file, JSON.stringify({ rule_files: [rules], tests: [test] }));
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' });
  rmSync(directory, { recursive: true });
  const names = Array.from(
    `${stdout}${stderr}`.matchAll(/alertname="(\w+)"(?:, group="([1-9]\d*)")?/g),
    ([, name = '', shard]) => (shard === undefined ? name : `${name} ${shard}`),
  );
  if (status !== 0 && names.length === 0) throw new Error(`promtool failed: ${stdout}${stderr}`);
  return names.toSorted();
}
