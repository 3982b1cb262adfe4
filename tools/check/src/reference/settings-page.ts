/** Every setting of a node as one types it, in tables by subject. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type ConfigEntry, describeConfig } from '@cluster/core';
import type { ApiEntry } from './api-exports.ts';
import { anchorOf, code, type Page, tableOf } from './page.ts';

type Schema = Parameters<typeof describeConfig>[0];
type Overrides = Readonly<Record<string, string>>;

/** A part of what `create()` takes, whose settings a package checks. */
interface Section {
  readonly title: string;
  /** The prefix of each name; empty for the manager's own settings. */
  readonly prefix: string;
  /** The module with the schema, below `packages`, and the name of the schema. */
  readonly module: string;
  readonly schema: string;
  /** What holds for all of them. */
  readonly note?: string;
  /** Settings that the manager determines itself. */
  readonly owned?: readonly string[];
  /** The manager's behaviour when a setting is omitted, if that is not a plain value. */
  readonly defaults?: Overrides;
  /** The manager's overrides of the package's defaults. */
  readonly given?: Readonly<Record<string, unknown>>;
}

const sections: readonly Section[] = [
  {
    title: 'Names, addresses and keys',
    prefix: '',
    module: 'manager/src/base/config.ts',
    schema: 'managerConfigSchema',
  },
  {
    title: 'The replicated log',
    prefix: 'raft.',
    module: 'raft/src/config.ts',
    schema: 'raftConfigSchema',
    owned: ['nodeId', 'groupId', 'voters', 'dataDir'],
  },
  { title: 'Write-ahead log', prefix: 'raft.wal.', module: 'raft/src/config.ts', schema: 'walConfigSchema' },
  {
    title: 'Messages',
    prefix: 'messaging.',
    module: 'transport/src/config.ts',
    schema: 'transportConfigSchema',
    owned: ['nodeId', 'clusterName', 'bind', 'tls', 'codecHashes', 'relay'],
  },
  {
    title: 'Membership',
    prefix: 'swim.',
    module: 'swim/src/config.ts',
    schema: 'swimConfigSchema',
    owned: ['name', 'bind', 'tags', 'gossipKeys', 'gossipPlaintext', 'advertise', 'dataDir'],
    defaults: { label: 'the `clusterName`' },
  },
  {
    title: 'Quorum in partitions',
    prefix: 'quorum.',
    module: 'swim/src/quorum/config.ts',
    schema: 'quorumConfigSchema',
    note: 'Off unless `quorum: {}` is set. It must be identical on every node, and adds a small Raft group.',
    owned: ['name', 'strategy'],
  },
  {
    title: 'Leases and the control store',
    prefix: 'coordination.',
    module: 'leases/src/config.ts',
    schema: 'coordinationConfigSchema',
    note: '`coordination: false` disables sessions, transactions and failover. It must be identical on every node.',
  },
  {
    title: 'Routing',
    prefix: 'balancer.',
    module: 'balancer/src/config.ts',
    schema: 'balancerConfigSchema',
    owned: ['nodeId', 'datacenter', 'rack'],
    defaults: { strategy: 'the `strategy` above' },
  },
  {
    title: 'Quality of paths',
    prefix: 'health.',
    module: 'health/src/config.ts',
    schema: 'healthConfigSchema',
    owned: ['nodeId'],
    defaults: { idleDatagrams: '`2`; as `datagrams` if you set that, and without a manager' },
  },
];

/** Where a further table begins among the settings of the manager itself. */
const subjects: Overrides = {
  datacenter: 'Tags and routing of a node',
  joinTimeoutMs: 'Times',
  maxPendingQueries: 'Limits and rights',
  trace: 'Logs, traces and probes',
};

export const isSchema = (value: unknown): value is Schema =>
  typeof value === 'object' && value !== null && '_zod' in value && 'safeParse' in value;

/** The object among the choices of a setting that may also be `false`. */
export function objectIn(schema: Schema): Schema {
  const { options = [] } = schema.def as { readonly options?: readonly Schema[] };
  return options.find(({ def }) => def.type === 'object') ?? schema;
}

/** @param api the entry points of all packages. */
export async function settingsPage(root: string, api: readonly ApiEntry[]): Promise<Page> {
  const load = async (module: string): Promise<Record<string, unknown>> => {
    const file = join(root, 'packages', module);
    return existsSync(file) ? ((await import(pathToFileURL(file).href)) as Record<string, unknown>) : {};
  };
  const { componentDefaults } = (await load('manager/src/base/defaults.ts')) as {
    readonly componentDefaults?: Readonly<Record<string, NonNullable<Section['given']>>>;
  };
  // The workspaces of tests have only some of the packages.
  const isComplete = existsSync(join(root, 'packages/manager'));
  const parts: string[] = [];
  const entries: Page['entries'][number][] = [];
  for (const one of sections) {
    const { prefix, module, schema: name, owned = [] } = one;
    const section = { ...one, given: componentDefaults?.[prefix.slice(0, -1)] ?? {} };
    const schema = (await load(module))[name];
    if (!isSchema(schema) && isComplete)
      throw new Error(`packages/${module} does not export the schema ${name}.`);
    if (!isSchema(schema)) continue;
    const own = describeConfig(objectIn(schema)).filter(
      ({ key, type }) => !owned.includes(key.split('.', 1)[0] as string) && !isSection(prefix + key, type),
    );
    for (const [title, settings] of bySubject(section, own)) {
      const alone = prefix === '' ? '' : `${introductionOf(section)}\n\n`;
      const rows = settings.map((entry) => rowOf(entry, section));
      parts.push(`## ${title}\n\n${alone}${tableOf(['setting', 'default', 'what it does'], rows)}`);
      for (const { key } of settings)
        entries.push({ kind: 'setting', name: prefix + key, link: `settings.md#${anchorOf(title)}` });
    }
    if (prefix !== '') continue;
    const shards = shardSettings(api);
    const rows = shards.map(({ key, usual, what }) => [code(key), usual, what]);
    parts.push(`## Shards\n\n${shardsNote}\n\n${tableOf(['setting', 'default', 'what it does'], rows)}`);
    for (const { key } of shards) entries.push({ kind: 'setting', name: key, link: 'settings.md#shards' });
  }
  return {
    file: 'settings.md',
    title: 'Settings',
    about: 'the options of `create()`, by topic',
    text: `These are the options of \`ClusterNetworkManager.create()\`: \`raft.heartbeatMs\` stands for
\`create({ raft: { heartbeatMs: 100 } })\`. [The \`cluster\` command](../../packages/cli/README.md#settings) takes them as
flags and environment variables. Each name ends with the unit of its value. If a default conflicts with a setting
that you give, as \`health.timeoutMs\` does with \`health.intervalMs: 1000\`, it is derived from that setting instead.\n\n${parts.join('\n\n')}`,
    entries,
  };
}

const shardsNote = `The settings of [counted shards](../guides/sharding.md). \`shards\` can also be [an array](../guides/sharding.md#add-rename-or-retire-a-shard).
\`cluster node\` opens the databases itself, and takes the other settings as \`shards\`, \`shardReplicas\`, \`shardReplaceAfterMs\` and \`shardBalanceBy\`: in its config file, or as
\`CLUSTER_SHARDS\`, \`CLUSTER_SHARD_REPLICAS\`, \`CLUSTER_SHARD_REPLACE_AFTER_MS\` and \`CLUSTER_SHARD_BALANCE_BY\`. The first two have the flags \`--shards\` and \`--replicas\`.`;

interface ShardSetting {
  readonly key: string;
  readonly usual: string;
  readonly what: string;
}

/** `shards` has no schema, so its settings are the members of its type. */
function shardSettings(api: readonly ApiEntry[]): readonly ShardSetting[] {
  const type = api.flatMap(({ exports }) => exports).find(({ name }) => name === 'CountedShards');
  if (type === undefined) throw new Error('No package exports the type CountedShards.');
  return type.members.map(({ signature, comment }) => {
    const [, name, optional] = /^(?:readonly )?(\w+)(\?)?/.exec(signature) ?? [];
    const [sentence = '', number] = / Default (\d+)\./.exec(comment) ?? [];
    const value = number ?? /`([^`]+)`, the default/.exec(comment)?.[1];
    if (optional !== undefined && value === undefined)
      throw new Error(`The comment of CountedShards.${name} states no default.`);
    const usual = value === undefined ? 'required' : code(value);
    return { key: `shards.${name}`, usual, what: comment.replace(sentence, '').replaceAll('\n', ' ') };
  });
}

/** Whether a key stands for settings that have a table of their own. */
const isSection = (key: string, type: string): boolean =>
  !type.includes('string') && sections.some(({ prefix }) => prefix === `${key}.`);

const introductionOf = ({ module, note, prefix }: Section): string => {
  const name = module.split('/', 1)[0];
  const home = `Settings of [\`@cluster/${name}\`](../../packages/${name}/README.md), which takes them without \`${prefix}\` when it is used alone.`;
  return note === undefined ? home : `${home} ${note}`;
};

function bySubject({ title, prefix }: Section, own: readonly ConfigEntry[]): Map<string, ConfigEntry[]> {
  const tables = new Map<string, ConfigEntry[]>([[title, []]]);
  let current = title;
  for (const entry of own) {
    const next = prefix === '' ? subjects[entry.key.split('.', 1)[0] as string] : undefined;
    if (next !== undefined) current = next;
    tables.set(current, [...(tables.get(current) ?? []), entry]);
  }
  return tables;
}

function rowOf(entry: ConfigEntry, { prefix, defaults = {}, given = {} }: Section): readonly string[] {
  const { key, type, range, description, advice, unit } = entry;
  const facts = [
    // Names end with the usual units.
    unit === '' || /(Ms|Bytes|BytesMax|PerSecond)$/i.test(key) ? '' : `in ${unit}`,
    range === '' ? '' : `from ${range.replace(' … ', ' to ')}`,
  ].filter((fact) => fact !== '');
  const allowed = facts.length === 0 ? '' : `(${facts.join(', ')})`;
  const text = [description, advice].filter((part) => part !== '').join(' ');
  const [sentence, told] = defaultIn(text);
  const alone = entry.default === undefined ? told : code(JSON.stringify(entry.default));
  const usual =
    defaults[key] ??
    (key in given ? `${code(JSON.stringify(given[key]))} in a manager, ${alone ?? 'unset'} alone` : alone);
  const what = entry.default === undefined ? text.replace(sentence, '') : text;
  return [
    code(prefix + key),
    usual ?? (type === 'object' ? 'none' : `none (${code(type)})`),
    [what.trim(), allowed].filter((part) => part !== '').join(' '),
  ];
}

/** A sentence that says what happens without the setting, and what it says. */
function defaultIn(text: string): readonly [string, string?] {
  const [sentence = '', usual] =
    /[;.]? ?\b(?:default(?: by [\w ]+)?|left out): (.+?)(?=\.(?: |$))/i.exec(text) ?? [];
  return usual === undefined ? [''] : [sentence, /^[\w]+$/.test(usual) ? code(usual) : usual];
}
