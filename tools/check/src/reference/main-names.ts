/** The few names with which each package's reference page opens, in the order in which users meet them. */
export const mainNames: Readonly<Record<string, readonly string[]>> = {
  balancer: ['startBalancer', 'Balancer', 'Route'],
  cli: ['runCli'],
  core: ['ClusterError', 'Logger', 'MachineCore', 'systemClock'],
  health: ['startHealth', 'HealthMonitor', 'tcpProber', 'watchHosts'],
  lab: ['xstateInspector', 'mergeTraces'],
  leases: ['StandaloneLeases', 'MemoryStore', 'EtcdStore'],
  manager: [
    'simulatedManager',
    'createAuthority',
    'issueNodeCertificate',
    'issueClientCertificate',
    'openTelemetry',
    'checkConformance',
  ],
  raft: ['startRaft', 'Raft', 'SimpleStateMachine', 'channelOver'],
  sessions: ['localSessions'],
  sim: ['World', 'nemesis'],
  sql: ['sqlite', 'libsqlClient', 'serveSql', 'migrate', 'importSql'],
  swim: ['startSwim', 'Swim'],
  transactions: ['participant', 'Database', 'databaseConformance'],
  transport: ['startTransport', 'Transport', 'defineMessage'],
};
