/** The configuration sections of the underlying packages. Each package validates its section before anything is opened. */
import { parseBalancerConfig } from '@cluster/balancer/support';
import { ClusterError, type Logger, parseConfig } from '@cluster/core';
import { parseHealthConfig } from '@cluster/health/support';
import { raftConfigSchema, walConfigSchema } from '@cluster/raft/support';
import { parseSwimConfig } from '@cluster/swim/support';
import { transportConfigSchema } from '@cluster/transport/support';
import type { ConfigProblems } from '../base/config-problems.ts';
import type { ManagerConfig } from '../base/config.ts';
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
 * Refuses settings that a package does not know or accept. Settings that the manager sets itself never had an effect there: they are
 * removed, and the log says which option to use.
 * @param problems collects the errors instead of throwing the first.
 * @throws ClusterError of the section's package: `RAFT_CONFIG_INVALID`, `SWIM_CONFIG_INVALID`, `SWIM_QUORUM_CONFIG_INVALID`,
 * `TRANSPORT_CONFIG_INVALID`, `BALANCER_CONFIG_INVALID`, `HEALTH_CONFIG_INVALID`.
 */
export function checkSections(
  config: ManagerConfig,
  logger: Logger,
  problems?: ConfigProblems,
): ManagerConfig {
  const own = (section: Section): Settings => withoutOwned(section, config[section] ?? {}, logger);
  const sections = {
    raft: own('raft'),
    swim: own('swim'),
    messaging: own('messaging'),
    balancer: own('balancer'),
    health: own('health'),
  };
  const check = (section: Section, parse: () => unknown): void =>
    problems ? problems.check(() => parseSection(section, parse)) : parseSection(section, parse);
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

function withoutOwned(section: Section, settings: Settings, logger: Logger): Settings {
  const owned = ownedByManager[section];
  for (const name of Object.keys(settings).filter((one) => Object.hasOwn(owned, one))) {
    const option = owned[name];
    const instead = option ? `use \`${option}\`` : 'the manager sets it';
    logger.log('warn', `ignoring setting ${section}.${name}: ${instead}`);
  }
  return Object.fromEntries(Object.entries(settings).filter(([name]) => !Object.hasOwn(owned, name)));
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
