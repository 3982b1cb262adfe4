/** The `cluster` program. */
import { backupCommand } from './commands/backup.ts';
import { certsCommand } from './commands/certs.ts';
import { configCommand } from './commands/config.ts';
import { exportCommand } from './commands/export.ts';
import { importCommand } from './commands/import.ts';
import { nodeCommand } from './commands/node.ts';
import { labCommand } from './commands/lab.ts';
import {
  addCommand,
  readmitCommand,
  removeCommand,
  revokeCommand,
  statusCommand,
} from './commands/operate.ts';
import { pathsCommand } from './commands/paths.ts';
import { recoverCommand } from './commands/recover.ts';
import { restartCommand } from './commands/restart.ts';
import { restoreCommand } from './commands/restore.ts';
import { shardsCommand } from './commands/shards.ts';
import { sqlCommand } from './commands/sql.ts';
import { traceCommand } from './commands/trace.ts';
import { walCommand } from './commands/wal.ts';
import { watchCommand } from './commands/watch.ts';
import type { Context, MakeCommand } from './context.ts';
import { runCommands } from './run-commands.ts';

/** The commands of the published `cluster` program. A checkout adds its own to this list. */
export const operatorCommands = (nodeDefaults: { readonly database: boolean }): readonly MakeCommand[] => [
  nodeCommand(nodeDefaults),
  statusCommand,
  shardsCommand,
  sqlCommand,
  watchCommand,
  importCommand,
  exportCommand,
  addCommand,
  removeCommand,
  revokeCommand,
  readmitCommand,
  restartCommand,
  configCommand,
  pathsCommand,
  traceCommand,
  certsCommand,
  backupCommand,
  restoreCommand,
  recoverCommand,
  walCommand,
];

/** The published program. */
export const program = {
  description: 'Runs and administers a cluster of nodes with a replicated SQL database.',
  commands: [...operatorCommands({ database: true }), labCommand],
};

/** Runs one command line. @returns the exit code: 0 = success, 1 = failure, 2 = usage error. */
export const runCli = (args: readonly string[], context: Context): Promise<number> =>
  runCommands(program, args, context);
