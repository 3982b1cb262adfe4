/**
 * Reads the settings of a node. Options override environment variables, which override the config file. Every scalar
 * setting of `create()` has an environment variable: `transport.bind` is `CLUSTER_TRANSPORT_BIND`.
 */
import { balancerConfigSchema } from '@cluster/balancer/support';
import { type ConfigEntry, describeConfig, type Logger } from '@cluster/core';
import { jsonLogger, lineLogger } from '@cluster/core/node';
import { readJsonFile, readTextFile } from '@cluster/core/node/support';
import { closestName, describeRemoval, removedFrom, valueAt } from '@cluster/core/support';
import { healthConfigSchema } from '@cluster/health/support';
import { coordinationConfigSchema } from '@cluster/leases/support';
import { raftConfigSchema, walConfigSchema } from '@cluster/raft/support';
import { quorumConfigSchema, swimConfigSchema } from '@cluster/swim/support';
import { transportConfigSchema } from '@cluster/transport/support';
import { expectedVotersSchema, managerConfigSchema } from '../base/config.ts';
import { managerError } from '../base/errors.ts';
import type { CreateOptions } from './create.ts';
import { completeAddresses } from './short-addresses.ts';

/** The sources of `settings()`. */
export interface SettingsSources {
  /** Default: that of this process. */
  readonly env?: Readonly<Record<string, string | undefined>> | undefined;
  /** A JSON file with settings for `create()`. Default: the one that `CLUSTER_CONFIG` names. */
  readonly file?: string | undefined;
  /** Settings as strings, by key, such as `transport.bind`. They override all other sources. */
  readonly options?: Readonly<Record<string, string | undefined>> | undefined;
  /**
   * Further settings of your program, which are read in the same way and returned with the others: their types by key,
   * such as `{ 'http.port': 'number' }`. Remove them before `create()`.
   */
  readonly extra?:
    | Readonly<Record<string, 'string' | 'string[]' | 'number' | 'boolean' | 'object'>>
    | undefined;
  /** Receives a warning for each `CLUSTER_` variable that is ignored, and for an empty `join`. Default: standard error. */
  readonly logger?: Logger | undefined;
}

type Setting = Pick<ConfigEntry, 'key' | 'type'>;

/** One setting that is not the default. */
export interface GivenSetting {
  readonly key: string;
  readonly value: unknown;
  /** The option, environment variable or file that set it. */
  readonly from: string;
}

const prefix = 'CLUSTER_';
const fileVariable = `${prefix}CONFIG`;
const ofFile = '_FILE';
const secret = /(?:^gossipKeys|\.key|\.token|\.password)$/;
/** The environment variables that Kubernetes sets in every pod for a service named `cluster`. */
const kubernetesServiceVariable =
  /^CLUSTER_(.*_)?(SERVICE_HOST|SERVICE_PORT(_.*)?|PORT(_\d+_(TCP|UDP|SCTP).*)?)$/;

/** The environment variable of a setting. */
export const variableOf = (key: string): string =>
  key === 'clusterName'
    ? `${prefix}NAME`
    : `${prefix}${key
        .replaceAll(/([a-z])([A-Z])/g, '$1_$2')
        .replaceAll('.', '_')
        .toUpperCase()}`;

/**
 * Gathers a node's settings for `create()`.
 * @throws ClusterError `MANAGER_CONFIG_INVALID` for an environment variable that is misspelt, given twice or cannot be read, and for a
 * setting that was removed.
 */
export async function settings(sources: SettingsSources = {}): Promise<CreateOptions> {
  const gathered: Record<string, unknown> = {};
  for (const { key, value } of await givenSettings(sources)) put(gathered, key.split('.'), value);
  return completeAddresses(gathered) as CreateOptions;
}

/** Each setting that is not left to its default, with its source. The addresses are as they were written. */
export async function givenSettings({
  env = process.env,
  file = env[fileVariable],
  options = {},
  extra = {},
  logger,
}: SettingsSources = {}): Promise<readonly GivenSetting[]> {
  const own = [...settingEntries(), ...Object.entries(extra).map(([key, type]) => ({ key, type }))];
  const entries = new Map(own.map((entry) => [entry.key, entry]));
  const given = new Map<string, GivenSetting>();
  const removed = removedFrom('create()').filter(({ name }) => !entries.has(name));
  const rejectRemoved = (key: string, value: unknown, from: string): void => {
    const found = removed.find(
      ({ name }) =>
        `${name}.`.startsWith(`${key}.`) &&
        valueAt(value, name.split('.').slice(key.split('.').length)) !== undefined,
    );
    if (found !== undefined) throw invalid(`In ${from}: ${describeRemoval(found)}.`);
  };
  const add = (key: string, value: unknown, from: string): void => {
    rejectRemoved(key, value, from);
    // `voters` and `voters.expect` exclude each other. The source with the higher precedence wins.
    for (const other of given.values()) {
      if (!key.startsWith(`${other.key}.`) && !other.key.startsWith(`${key}.`)) continue;
      const isSameSource = other.from === from || [other.from, from].every((one) => one in env);
      if (isSameSource) throw invalid(`${other.key} and ${key} are both set: keep one.`);
      given.delete(other.key);
    }
    given.set(key, { key, value, from });
  };

  if (file !== undefined && file !== '') {
    const content = await read(file, readJsonFile);
    if (typeof content !== 'object' || content === null || Array.isArray(content))
      throw invalid(`${file} must contain a JSON object of settings.`);
    for (const [key, value] of flat(content as Record<string, unknown>, entries))
      if (key !== '$schema') add(key, value, file);
  }
  const names = Object.keys(env).filter(
    (name) =>
      name.startsWith(prefix) &&
      name !== fileVariable &&
      env[name] !== undefined &&
      !kubernetesServiceVariable.test(name),
  );
  const variables = new Map(own.map((entry) => [variableOf(entry.key), entry]));
  const plainName = (name: string): string =>
    variables.has(name) || !name.endsWith(ofFile) ? name : name.slice(0, -ofFile.length);
  // Describing the other packages' settings takes time, and is rarely needed.
  if (names.some((name) => !variables.has(plainName(name))))
    for (const entry of sectionEntries()) variables.set(variableOf(entry.key), entry);
  const ignored: string[] = [];
  const inSections: GivenSetting[] = [];
  for (const name of names) {
    const plain = plainName(name);
    const entry = variables.get(plain);
    if (entry === undefined) {
      const former = removed.find((one) => variableOf(one.name) === plain);
      if (former !== undefined) throw invalid(`${describeRemoval(former, variableOf)}.`);
      rejectNearMiss(name, variables);
      ignored.push(name);
      continue;
    }
    if (plain !== name && env[plain] !== undefined)
      throw invalid(`${plain} and ${name} are both set: keep one.`);
    const text = env[name] as string;
    const content = plain === name ? text : fileContent(await read(text, readTextFile), entry);
    // A secret that failed to mount must not turn encryption or authentication off.
    if (plain !== name && content === '' && secret.test(entry.key))
      throw invalid(`${text}, the file of ${name}, is empty.`);
    const value = parse(content, entry, name);
    if (entries.has(entry.key)) add(entry.key, value, name);
    else inSections.push({ key: entry.key, value, from: name });
  }
  // These are merged into their section, wherever the rest of it comes from.
  for (const setting of inSections) given.set(setting.key, setting);
  for (const [key, text] of Object.entries(options)) {
    rejectRemoved(key, text, 'options');
    const entry = entries.get(key);
    if (entry !== undefined && text !== undefined) add(key, parse(text, entry, key), 'options');
  }
  const toStandardError = given.get('log.format')?.value === 'json' ? jsonLogger : lineLogger;
  const warnings = logger ?? toStandardError((line) => void process.stderr.write(line));
  for (const name of ignored) warnings.log('warn', 'ignoring unknown environment variable', { name });
  // It is not an error, so that one deployment can serve one node or five.
  const { from = '', value: seeds } = given.get('join') ?? {};
  if (Array.isArray(seeds) && seeds.length === 0)
    warnings.log('warn', '`join` lists no seeds, so this node does not search for its cluster', {
      from,
      ...(from.endsWith(ofFile) && from in env && { file: env[from] }),
    });
  return [...given.values()].toSorted((a, b) => (a.key < b.key ? -1 : 1));
}

/** `voters` is a list or an object. As text it is the list, and each key of the object is a setting of its own. */
const settingEntries = (): readonly Setting[] => [
  ...describeConfig(managerConfigSchema).map((entry) =>
    entry.key === 'voters' ? { ...entry, type: 'string[]' } : entry,
  ),
  ...describeConfig(expectedVotersSchema).map((entry) => ({ ...entry, key: `voters.${entry.key}` })),
];

/** The settings inside the sections that other packages validate, such as `raft.heartbeatMs`. */
const sectionEntries = (): readonly Setting[] =>
  Object.entries({
    raft: raftConfigSchema,
    'raft.wal': walConfigSchema,
    swim: swimConfigSchema,
    quorum: quorumConfigSchema,
    messaging: transportConfigSchema,
    balancer: balancerConfigSchema,
    health: healthConfigSchema,
    coordination: coordinationConfigSchema.options[1],
  }).flatMap(([section, schema]) =>
    describeConfig(schema).map(({ key, type }) => ({ key: `${section}.${key}`, type })),
  );

/** Other tools use the prefix too, as in `CLUSTER_DOMAIN`. A name is taken for a typo only if it resembles one of ours. */
function rejectNearMiss(name: string, variables: ReadonlyMap<string, Setting>): void {
  const typed = name.slice(prefix.length);
  const known = [...variables.keys(), fileVariable].map((one) => one.slice(prefix.length));
  const nearest =
    closestName(typed, known) ??
    closestName(
      typed,
      known.map((one) => `${one}${ofFile}`),
    ) ??
    known.find((one) => one.startsWith(`${typed}_`));
  const isInSection = [...variables.values()].some(
    ({ key }) => key.includes('.') && name.startsWith(`${variableOf(key.slice(0, key.indexOf('.')))}_`),
  );
  if (nearest === undefined && !isInSection) return;
  throw invalid(
    `${name} is not a known setting.${nearest === undefined ? '' : ` Did you mean ${prefix}${nearest}?`}`,
  );
}

const invalid = (problem: string, cause?: unknown): Error =>
  managerError('MANAGER_CONFIG_INVALID', problem, cause === undefined ? {} : { cause });

async function read<T>(path: string, how: (path: string) => Promise<T>): Promise<T> {
  try {
    return await how(path);
  } catch (cause) {
    throw invalid(
      `${path} cannot be read: ${cause instanceof Error ? cause.message : String(cause)}.`,
      cause,
    );
  }
}

/** The values of a config file by schema key. Unknown keys are passed on to `create()`, which rejects them by name. */
function flat(
  object: Record<string, unknown>,
  entries: ReadonlyMap<string, Setting>,
  path = '',
): (readonly [string, unknown])[] {
  return Object.entries(object).flatMap(([name, value]) => {
    const key = `${path}${name}`;
    const isSection = [...entries.keys()].some((one) => one.startsWith(`${key}.`));
    return isSection && typeof value === 'object' && value !== null && !Array.isArray(value)
      ? flat(value as Record<string, unknown>, entries, `${key}.`)
      : [[key, value] as const];
  });
}

/** A file with a list may have comment lines. */
const fileContent = (text: string, { type }: Setting): string =>
  (type.endsWith('[]') ? text.replaceAll(/^\s*#.*$/gm, '') : text).trim();

/** Lists have commas or line breaks, and objects are JSON. */
function parse(text: string, { type }: Setting, name: string): unknown {
  const isIpv6 = /^\s*\[[\da-f.]*:/i.test(text);
  const isJson = type !== 'string' && !isIpv6 && /^\s*[[{]/.test(text);
  if (type.endsWith('[]') && !type.includes('|') && !isJson)
    return text
      .split(/[,\n]/)
      .map((part) => part.trim())
      .filter((part) => part !== '');
  const choices = type.split(' | ');
  const isName = choices.includes(JSON.stringify(text)) || choices.every((one) => one.startsWith('"'));
  if (!isJson && (type.startsWith('string') || isName)) return text;
  try {
    return JSON.parse(text) as unknown;
  } catch (cause) {
    throw invalid(`${name} must be ${type.includes('object') ? 'a JSON object' : `a ${type}`}.`, cause);
  }
}

function put(into: Record<string, unknown>, [name = '', ...rest]: readonly string[], value: unknown): void {
  if (rest.length === 0) return void (into[name] = value);
  const section = (into[name] ??= {});
  if (typeof section !== 'object')
    throw invalid(`${name}.${rest.join('.')} is set, but ${name} is ${JSON.stringify(section)}.`);
  put(section as Record<string, unknown>, rest, value);
}
