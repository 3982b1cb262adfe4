import { Command, Option } from 'commander';
import { integer, type MakeCommand } from '@cluster/cli/internal';

interface Options {
  readonly seeds: string;
  readonly seconds?: number;
  readonly trace?: string;
  readonly workers: number;
  readonly json?: boolean;
}

export const simCommand: MakeCommand = ({ out, err }, done) =>
  new Command('sim')
    .description('simulate clusters under faults, and check safety after every step')
    .argument(
      '[worlds...]',
      'raft, raft-groups, raft-moves, raft-repair, raft-restore, swim, swim-join, metadata, quorum, quorum-split, transport, manager, bootstrap, autopilot, divergence, comparison, leader-balance, catalogue, write-queue, balancer, balancer-failover, cluster, placement, archive, engine; default: all; or a file that defines your own world',
    )
    .option('--seeds <range>', 'a range of seeds, A..B, or a single one', '1..500')
    .option(
      '--trace <directory>',
      'directory for the traces of failing seeds; a single seed is always traced',
    )
    .option('--workers <n>', 'number of processes that share the seeds', integer(1, 256), 1)
    .addOption(
      new Option(
        '--seconds <s>',
        'time limit for each world; missed coverage goals then fail only after 1,000 seeds',
      )
        .argParser(integer(1, 1_000_000))
        .conflicts('workers'),
    )
    .option('--bug <name>', 'inject a known bug to test the checkers; an unknown name lists the bugs')
    .option('--json', 'print one line of JSON at the end')
    .action(async (worlds: string[], options: Options) => {
      const {
        archiveWorld,
        asTyped,
        clusterWorld,
        engineWorld,
        isWorldFile,
        loadWorld,
        placementWorld,
        runOwnWorld,
        runSim,
        runSimInProcesses,
        worldKinds,
      } = await import('@cluster/worlds');
      const [file = ''] = worlds;
      if (isWorldFile(file))
        return done(await runOwnWorld(await loadWorld(asTyped(file)), { ...options, out, err }));
      const kinds = [...worldKinds, clusterWorld, placementWorld, archiveWorld, engineWorld];
      const isOneSeed = !options.seeds.includes('..');
      if (options.workers === 1 || isOneSeed)
        return done(await runSim(kinds, worlds, { ...options, out, err }));
      const program = [process.execPath, ...process.execArgv, process.argv[1] ?? ''];
      done(await runSimInProcesses(kinds, worlds, { ...options, program, out, err }));
    });
