/**
 * Reads the settings of a node. Options override environment variables, which override the config file. Every scalar
 * setting of `create()` has an environment variable: `transport.bind` is `CLUSTER_TRANSPORT_BIND`.
 */
import { closestName, type ConfigEntry, describeConfig } from '@cluster/core';
import { readJsonFile, readTextFile } from '@cluster/core/node';
import { expectedVotersSchema, managerConfigSchema } from '../config.ts';
import { managerError } from '../errors.ts';
import type { CreateOptions } from './create.ts';
import { completeAddresses } from './short-addresses.ts';

/** The sources of `settings()`. */
export interface SettingsSources {
  /** Default: that of this process. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** A file of JSON with settings of `create()`. Default: the one that `CLUSTER_CONFIG` names. */
  readonly file?: string | undefined;
  /** Settings as text, by their keys, such as `transport.bind`. They count more than all others. */
  readonly options?: Readonly<Record<string, string | undefined>>;
}

/** One setting that is not the default. */
export interface GivenSetting {
  readonly key: string;
  readonly value: unknown;
  /** The option, variable or file that says so. */
  readonly from: string;
}

const prefix = 'CLUSTER_';
const fileVariable = `${prefix}CONFIG`;
const ofFile = '_FILE';
/** What Kubernetes gives to every pod when a service is called `cluster`. */
const ofService = /^CLUSTER_(.*_)?(SERVICE_HOST|SERVICE_PORT(_.*)?|PORT(_\d+_(TCP|UDP|SCTP).*)?)$/;

/** The variable of a setting. */
export const variableOf = (key: string): string =>
  key === 'clusterName'
    ? `${prefix}NAME`
    : `${prefix}${key
        .replaceAll(/([a-z])([A-Z])/g, '$1_$2')
        .replaceAll('.', '_')
        .toUpperCase()}`;

/**
 * Gathers the settings of a node for `create()`.
 * @throws ClusterError `MANAGER_CONFIG_INVALID` for a variable that is unknown, given twice or cannot be read.
 */
export async function settings(sources: SettingsSources = {}): Promise<CreateOptions> {
  const gathered: Record<string, unknown> = {};
  for (const { key, value } of await givenSettings(sources)) put(gathered, key.split('.'), value);
  return completeAddresses(gathered) as CreateOptions;
}

/** Each setting that is not left to its default, and who says so. The addresses are as they were written. */
export async function givenSettings({
  env = process.env,
  file = env[fileVariable],
  options = {},
}: SettingsSources = {}): Promise<readonly GivenSetting[]> {
  const entries = new Map(settingEntries().map((entry) => [entry.key, entry]));
  const given = new Map<string, GivenSetting>();
  const add = (key: string, value: unknown, from: string): void => {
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
    for (const [key, value] of flat(content as Record<string, unknown>, entries)) add(key, value, file);
  }
  const keys = new Map([...entries.keys()].map((key) => [variableOf(key), key]));
  for (const [name, text] of Object.entries(env)) {
    if (!name.startsWith(prefix) || name === fileVariable || text === undefined) continue;
    const plain = keys.has(name) || !name.endsWith(ofFile) ? name : name.slice(0, -ofFile.length);
    const entry = entries.get(keys.get(plain) ?? '');
    if (entry === undefined) {
      if (ofService.test(name)) continue;
      const nearest = closestName(name, [...keys.keys()]);
      throw invalid(
        `${name} is not a known setting.${nearest === undefined ? '' : ` Did you mean ${nearest}?`}`,
      );
    }
    if (plain !== name && env[plain] !== undefined)
      throw invalid(`${plain} and ${name} are both set: keep one.`);
    const value = plain === name ? text : (await read(text, readTextFile)).trim();
    add(entry.key, parse(value, entry, name), name);
  }
  for (const [key, text] of Object.entries(options)) {
    const entry = entries.get(key);
    if (entry !== undefined && text !== undefined) add(key, parse(text, entry, key), 'options');
  }
  return [...given.values()].toSorted((a, b) => (a.key < b.key ? -1 : 1));
}

/** `voters` is a list or an object. As text it is the list, and each key of the object is a setting of its own. */
const settingEntries = (): readonly ConfigEntry[] => [
  ...describeConfig(managerConfigSchema).map((entry) =>
    entry.key === 'voters' ? { ...entry, type: 'string[]' } : entry,
  ),
  ...describeConfig(expectedVotersSchema).map((entry) => ({ ...entry, key: `voters.${entry.key}` })),
];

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
  entries: ReadonlyMap<string, ConfigEntry>,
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

/** Lists have commas, objects are JSON. */
function parse(text: string, { type }: ConfigEntry, name: string): unknown {
  const isJson = /^\s*[[{]/.test(text);
  if (type.endsWith('[]') && !type.includes('|') && !isJson)
    return text
      .split(',')
      .map((part) => part.trim())
      .filter((part) => part !== '');
  if (!isJson && (type.startsWith('string') || type.startsWith('"'))) return text;
  try {
    return JSON.parse(text) as unknown;
  } catch (cause) {
    throw invalid(`${name} must be ${type.includes('object') ? 'a JSON object' : `a ${type}`}.`, cause);
  }
}

function put(into: Record<string, unknown>, [name = '', ...rest]: readonly string[], value: unknown): void {
  if (rest.length === 0) into[name] = value;
  else put((into[name] ??= {}) as Record<string, unknown>, rest, value);
}
