/** The configuration sections of the underlying packages. Each package validates its section before anything is opened. */
import { parseBalancerConfig } from '@cluster/balancer/support';
import { ClusterError, parseConfig } from '@cluster/core';
import { withoutUndefined } from '@cluster/core/support';
import { parseHealthConfig } from '@cluster/health/support';
import { raftConfigSchema, walConfigSchema } from '@cluster/raft/support';
import { parseSwimConfig } from '@cluster/swim/support';
import { transportConfigSchema } from '@cluster/transport/support';
import type { ConfigProblems } from '../base/config-problems.ts';
import type { ManagerConfig } from '../base/config.ts';
import { managerError } from '../base/errors.ts';
import { quorumSettings } from '../replication/quorum/open-quorum.ts';

type Section = 'raft' | 'swim' | 'messaging' | 'balancer' | 'health' | 'quorum';
type Settings = Readonly<Record<string, unknown>>;

/** Settings that the manager sets itself, and the option that determines them; null: there is none. */
const ownedByManager: Readonly<Record<Section, Readonly<Record<string, string | null>>>> = {
  raft: { nodeId: 'nodeId', groupId: null, voters: 'voters', dataDir: 'dataDir' },
  swim: {
    name: 'nodeId',
    bind: 'bind',
    tags: 'metadata',
    gossipKeys: 'gossipKeys',
    gossipPlaintext: 'gossipPlaintext',
  },
  messaging: {
    nodeId: 'nodeId',
    clusterName: 'clusterName',
    bind: 'transport.bind',
    tls: 'tls',
    codecHashes: null,
    relay: 'relay',
  },
  balancer: {},
  health: {},
  quorum: { name: 'nodeId', strategy: null },
};

/**
 * Refuses settings that a package does not know or accept, and those that the manager sets itself.
 * @param problems collects the errors instead of throwing the first.
 * @throws ClusterError `MANAGER_CONFIG_INVALID`, or that of the section's package: `RAFT_CONFIG_INVALID`, `SWIM_CONFIG_INVALID`,
 * `SWIM_QUORUM_CONFIG_INVALID`, `TRANSPORT_CONFIG_INVALID`, `BALANCER_CONFIG_INVALID`, `HEALTH_CONFIG_INVALID`.
 */
export function checkSections(config: ManagerConfig, problems?: ConfigProblems): ManagerConfig {
  const check = (section: Section, parse: () => unknown): void =>
    problems ? problems.check(() => parseSection(section, parse)) : parseSection(section, parse);
  const own = (section: Section): Settings => {
    const settings = withoutUndefined(config[section]);
    const owned = ownedByManager[section];
    for (const [name, option] of Object.entries(owned))
      if (settings[name] !== undefined) check(section, () => refuseOwned(name, option));
    // Without them, the package reports only its own problems.
    return Object.fromEntries(Object.entries(settings).filter(([name]) => !Object.hasOwn(owned, name)));
  };
  const sections = {
    raft: own('raft'),
    swim: own('swim'),
    messaging: own('messaging'),
    balancer: own('balancer'),
    health: own('health'),
  };
  // Defaults are always valid, and parsing them takes a thirtieth of a node's startup time.
  const checkGiven = (section: keyof typeof sections, parse: () => unknown): void => {
    if (!isEmpty(sections[section])) check(section, parse);
  };
  const { clusterName, nodeId = 'node', bind, advertise } = config;
  const { wal, ...raft } = sections.raft;
  checkGiven('raft', () =>
    parseConfig(raftConfigSchema, { ...raft, nodeId, voters: [nodeId] }, 'RAFT_CONFIG_INVALID'),
  );
  if (wal !== undefined) check('raft', () => parseConfig(walConfigSchema, wal, 'RAFT_CONFIG_INVALID'));
  const host = bind.host === 'localhost' ? '127.0.0.1' : bind.host;
  // SWIM also validates the addresses. It accepts any local IP address, but no host name other than `localhost`.
  const isUsual = isEmpty(sections.swim) && advertise === undefined && /^[\d.]+$|:/.test(host);
  const checkSwim = (): unknown =>
    parseSwimConfig({
      ...sections.swim,
      name: nodeId,
      bind: { ...bind, host },
      ...(advertise === undefined ? {} : { advertise }),
    });
  if (!isUsual) check('swim', checkSwim);
  checkGiven('messaging', () =>
    parseConfig(
      transportConfigSchema,
      { ...sections.messaging, nodeId, clusterName, bind: null },
      'TRANSPORT_CONFIG_INVALID',
    ),
  );
  checkGiven('balancer', () => parseBalancerConfig(sections.balancer));
  checkGiven('health', () => parseHealthConfig(sections.health));
  if (config.quorum === undefined)
    return { ...config, ...sections, raft: logSettings(config, sections.raft) };
  const quorum = own('quorum');
  check('quorum', () => quorumSettings(nodeId, quorum));
  return { ...config, ...sections, raft: logSettings(config, sections.raft), quorum };
}

/** Drops the WAL settings if there is no data directory, since the Raft log is then in memory. */
function logSettings({ dataDir }: ManagerConfig, { wal, ...raft }: Settings): Settings {
  return dataDir === undefined || wal === undefined ? raft : { ...raft, wal };
}

function refuseOwned(name: string, option: string | null): never {
  throw managerError('MANAGER_CONFIG_INVALID', `The manager sets ${name} itself.`, {
    advice:
      option === null ? `Delete ${name}.` : `Move ${name} out of its section, to the setting \`${option}\`.`,
  });
}

const isEmpty = (settings: Settings): boolean => Object.keys(settings).length === 0;

/** Names the section in the error. */
function parseSection(section: Section, parse: () => unknown): void {
  try {
    parse();
  } catch (error) {
    if (!ClusterError.is(error)) throw error;
    const { code, fault, advice, message } = error;
    throw new ClusterError({ code, fault, advice, message: `In \`${section}\`: ${message}`, cause: error });
  }
}
