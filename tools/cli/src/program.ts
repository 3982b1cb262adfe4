/** The `cluster` command of a checkout: the published commands, plus those for contributors. Each loads its code when it runs. */
import type { Context } from '@cluster/cli';
import { type MakeCommand, operatorCommands, runCommands } from '@cluster/cli/internal';
import { benchCommand } from './commands/bench.ts';
import { checkCommand } from './commands/check.ts';
import { demoCommand } from './commands/demo.ts';
import { diagramsCommand } from './commands/diagrams.ts';
import { fuzzCommand } from './commands/fuzz.ts';
import { interopCommand } from './commands/interop.ts';
import { labCommand, stepCommand } from './commands/lab.ts';
import { modelCommand } from './commands/model.ts';
import { mutateCommand } from './commands/mutate.ts';
import { nemesisCommand } from './commands/nemesis.ts';
import { nightCommand } from './commands/night.ts';
import { rehearseCommand } from './commands/rehearse.ts';
import { releaseCommand } from './commands/release.ts';
import { simCommand } from './commands/sim.ts';
import { soakCommand } from './commands/soak.ts';
import { testCommand } from './commands/test.ts';
import { verifyCommand } from './commands/verify.ts';

const commands: readonly MakeCommand[] = [
  demoCommand,
  // `pnpm node` was released without a database and without a data directory.
  ...operatorCommands({ database: false }),
  testCommand,
  verifyCommand,
  checkCommand,
  diagramsCommand,
  mutateCommand,
  stepCommand,
  labCommand,
  simCommand,
  modelCommand,
  nemesisCommand,
  nightCommand,
  benchCommand,
  fuzzCommand,
  interopCommand,
  soakCommand,
  rehearseCommand,
  releaseCommand,
];

const program = {
  description:
    'Runs and administers a cluster, and provides the demo, the simulator, the tests and the benchmarks.',
  commands,
};

/**
 * Runs one command line.
 *
 * @param args without node and the script.
 * @returns the exit code: 0 = success, 1 = failure, 2 = usage error.
 */
export const runCli = (args: readonly string[], context: Context): Promise<number> =>
  runCommands(program, args, context);
