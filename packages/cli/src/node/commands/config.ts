import { silentLogger } from '@cluster/core';
import { Command } from 'commander';
import type { MakeCommand } from '../context.ts';
import { shardSchemas, splitShards } from '../database.ts';
import { type NodeConfiguration, sourcesOf } from '../node-configuration.ts';
import { checkSqlSettings } from '../sql-port.ts';
import { table } from '../table.ts';

interface Options {
  readonly config?: string;
  readonly schema?: boolean;
  readonly json?: boolean;
}

const sqlSchema = {
  type: 'object',
  description: 'The SQL port: the options of serveSql(), such as `bind`, `token` and `tls`.',
};

/** Shows the settings of a node and where they come from. */
export const configCommand: MakeCommand = ({ err, out }, done) =>
  new Command('config')
    .description(
      'validate the settings that `node` would use, and show the non-default ones with their sources',
    )
    .option('--config <file>', 'JSON config file')
    .option('--schema', 'print the JSON schema of the config file')
    .option('--json', 'print one line of JSON')
    .action(async ({ config, schema, json }: Options) => {
      const { managerConfigSchema } = await import('@cluster/manager/support');
      if (schema) {
        const text = managerConfigSchema.toJSONSchema({ io: 'input', unrepresentable: 'any' });
        const properties = {
          $schema: { type: 'string' },
          ...text.properties,
          ...shardSchemas,
          sql: sqlSchema,
        };
        out(`${JSON.stringify({ ...text, properties }, null, 2)}\n`);
        return done(0);
      }
      const { settings } = await import('@cluster/manager/node');
      const { checkSettings, describeStore, givenSettings } = await import('@cluster/manager/node/support');
      const sources = await sourcesOf(config === undefined ? {} : { config });
      // Reports invalid settings as `node` would.
      const { sql, ...given }: NodeConfiguration = await settings({
        ...sources,
        logger: silentLogger,
      });
      const warnings = [checkSettings(splitShards(given, true).others), await checkSqlSettings(sql)];
      for (const warning of warnings) if (warning !== null) err(`Warning: ${warning}\n`);
      const rows = (await givenSettings(sources)).map(({ key, value, from }) => ({
        key,
        value: key === 'backups.to' ? describeStore(String(value)) : redacted(key, value),
        from,
      }));
      if (json) out(`${JSON.stringify(rows)}\n`);
      else
        out(
          table(
            ['setting', 'value', 'from'],
            rows.map(({ key, value, from }) => [key, textOf(value), from]),
          ),
        );
      done(0);
    });

const textOf = (value: unknown): string => (typeof value === 'string' ? value : JSON.stringify(value));

/** Redacts keys and passwords. */
function redacted(key: string, value: unknown): unknown {
  const name = key.split('.').at(-1) ?? key;
  if (['gossipKeys', 'password', 'token', 'tokens'].includes(name)) return '(hidden)';
  if (typeof value === 'string')
    return value.includes('PRIVATE KEY') ? '(hidden)' : value.replace(/\/\/[^/]*@/, '//(hidden)@');
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map((one) => redacted(key, one));
  return Object.fromEntries(Object.entries(value).map(([inner, one]) => [inner, redacted(inner, one)]));
}
