/** Parses the settings of `create()`. If some are invalid, the others are still returned, so that their problems are found too. */
import { parseConfig } from '@cluster/core';
import type * as z from 'zod';
import { ConfigProblems } from '../base/config-problems.ts';
import {
  type ManagerConfig,
  managerConfigSchema,
  parseManagerConfig,
  withAutopilot,
} from '../base/config.ts';
import { inferAdvertise } from './short-addresses.ts';
import { textOf } from './tls.ts';

type Settings = Readonly<Record<string, unknown>>;

const schemas: Readonly<Record<string, z.ZodType>> = managerConfigSchema.shape;
/** Rules between settings depend on these. Without one of them, a rule could report a problem that does not exist. */
const related = ['advertise', 'voters', 'transport', 'secrets', 'gossipKeys', 'gossipPlaintext'];

export function parseGivenSettings(given: Settings, problems: ConfigProblems): ManagerConfig {
  const input = withAdvertise(withText(given), problems);
  const config = new ConfigProblems().check(() => parseManagerConfig(input));
  if (config !== undefined) return config;
  const isValid = ([key, value]: readonly [string, unknown]): boolean =>
    Object.hasOwn(schemas, key) &&
    new ConfigProblems().check(() =>
      parseConfig(schemas[key] as z.ZodType, value, 'MANAGER_CONFIG_INVALID'),
    ) !== undefined;
  const valid = Object.fromEntries(Object.entries(input).filter(isValid));
  const invalid = Object.fromEntries(Object.entries(input).filter((entry) => !isValid(entry)));
  // zod skips the rules between settings while one setting has the wrong type.
  if (related.some((key) => key in invalid)) problems.check(() => parseManagerConfig(input));
  else for (const part of [invalid, valid]) problems.check(() => parseManagerConfig(part));
  const parsed = Object.entries(schemas).map(([key, schema]) => [key, schema.parse(valid[key])]);
  return withAutopilot(Object.fromEntries(parsed) as z.output<typeof managerConfigSchema>);
}

/** `node:tls` takes what `readFileSync()` returns, so people pass that here too. */
function withText(input: Settings): Settings {
  const { gossipKeys, tls } = input;
  const parts = typeof tls === 'object' && tls !== null && !Array.isArray(tls) ? Object.entries(tls) : null;
  const keyOf = (key: unknown): unknown => (key instanceof Uint8Array ? new TextDecoder().decode(key) : key);
  return {
    ...input,
    ...(parts && {
      tls: Object.fromEntries(
        parts.map(([name, part]) => [name, Array.isArray(part) ? part.map(textOf) : textOf(part)]),
      ),
    }),
    ...(Array.isArray(gossipKeys) && { gossipKeys: gossipKeys.map(keyOf) }),
  };
}

function withAdvertise(input: Settings, problems: ConfigProblems): Settings {
  if (input['advertise'] !== undefined) return input;
  try {
    const advertise = inferAdvertise(input['bind'], input['join']);
    return advertise === undefined ? input : { ...input, advertise };
  } catch (error) {
    problems.add(error);
    // A stand-in, so that the address is not reported again as missing.
    return { ...input, advertise: '127.0.0.1:1' };
  }
}
