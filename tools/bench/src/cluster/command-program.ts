/** The `cluster` command. */
import { runCli } from '@cluster/cli';
import { runProcess } from '@cluster/cli/internal';

await runProcess(runCli);
