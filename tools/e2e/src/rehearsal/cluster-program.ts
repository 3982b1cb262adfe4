/** The `cluster` command as a program to be bundled. */
import { runCli } from '@cluster/cli';
import { runProcess } from '@cluster/cli/internal';

await runProcess(runCli);
