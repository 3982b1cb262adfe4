/**
 * Terminals, PM2, nodemon and systemd send these signals to a node and to all its child processes. They are meant for the parent, which
 * may still need its children to complete the requests in flight.
 */
export const parentSignals: readonly NodeJS.Signals[] = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR2'];
