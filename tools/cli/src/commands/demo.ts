import { Command } from 'commander';
import type { DemoOptions } from '@cluster/demo';
import { integer, type MakeCommand, usageError } from '@cluster/cli/internal';

export const demoCommand: MakeCommand = ({ out }, done) =>
  new Command('demo')
    .description(
      'start a cluster of processes on this machine, kill two voters under load, and watch spares replace them',
    )
    .option(
      '--nodes <n>',
      'number of nodes, 3 to 9 (default: 5; 3 with --bank, 6 with --grow)',
      integer(3, 9),
    )
    .option('--seconds <s>', 'length of the load, 10 to 3600', integer(10, 3600), 20)
    .option('--grow', 'another demo: add nodes to a cluster of three under load, and watch its shards spread')
    .option('--bank', 'another demo: move money between three databases while nodes are killed, and count it')
    .option(
      '--rolling',
      'another demo: restart all nodes, one after another, under queries and calls to sessions',
    )
    .option(
      '--datacenters',
      'another demo: three datacenters with 30 to 120 ms between them, of which one is cut off, in virtual time',
    )
    .option('--keep', 'keep the cluster running until Ctrl-C, and print how to reach it')
    .option('--etcd', 'keep the records of the cluster in an etcd, which the demo starts')
    .option('--verbose', 'print every event of every node')
    .option('--json', 'print one line of JSON at the end; everything else goes to standard error')
    .action(async ({ datacenters, ...options }: DemoOptions & { readonly datacenters?: boolean }) => {
      const { bank, rolling, keep } = options;
      if (datacenters === true) {
        const others = (['bank', 'grow', 'rolling', 'keep', 'etcd', 'nodes'] as const).filter(
          (name) => options[name],
        );
        if (others.length > 0) throw usageError(`--datacenters works without --${others[0]}`, 'demo');
        const { showDatacenters } = await import('@cluster/worlds');
        return done(await showDatacenters(out, options.json === true));
      }
      if (options.grow === true) {
        const other = (['bank', 'rolling', 'keep'] as const).find((name) => options[name]);
        if (other !== undefined) throw usageError(`--grow works without --${other}`, 'demo');
        if (options.nodes === 3) throw usageError('--grow needs more than 3 nodes', 'demo');
      }
      if (bank === true && rolling === true)
        throw usageError('--bank and --rolling are two different demos', 'demo');
      if (keep === true && (bank === true || rolling === true))
        throw usageError('--keep works without --bank and --rolling only', 'demo');
      const { runDemo } = await import('@cluster/demo');
      done(await runDemo(options));
    });
