/** The installed `cluster` command. */

/** The packages that the `cluster` command needs. */
export const commandPackages: readonly string[] =
  'balancer cli core health leases manager raft sessions sql swim transactions transport'.split(' ');

/** The command line that runs the installed command. */
export const clusterCommand: readonly string[] = [process.execPath, 'node_modules/.bin/cluster'];
