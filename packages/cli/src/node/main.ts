#!/usr/bin/env node
// The kernel discards a signal that PID 1 does not handle, and loading the program takes a while.
if (process.pid === 1)
  for (const [signal, exitCode] of [
    ['SIGINT', 130],
    ['SIGTERM', 143],
  ] as const)
    process.on(signal, () => {
      if (process.listenerCount(signal) === 1) process.exit(exitCode);
    });

const [{ runCli }, { runProcess }] = await Promise.all([import('./program.ts'), import('./run-commands.ts')]);
await runProcess(runCli);
