/** Which public methods the simulation calls. A test compares these lists with the real classes, and with the calls of a run. */
import type { World } from '@cluster/sim';

/** The properties of the manager and the client that have methods of their own. */
export const apiParts: readonly string[] = ['leadership', 'locks', 'metadata', 'sessions', 'transactions'];

const of = (owner: string, methods: string): string[] =>
  methods.split(' ').map((method) => `${owner}.${method}`);

export const calledMethods: readonly string[] = [
  of(
    'manager',
    'start joinCluster leave stop addNode removeNode rollingRestart backup revoke readmit revoked',
  ),
  of('manager', 'query read rows propose barrier openSession logEntries'),
  of('manager', 'healthCheck status survives getAliveMembers onEvent leadership.status'),
  of('manager.locks', 'acquire tryAcquire holder watch once singleton'),
  of('manager.metadata', 'set delete get entries'),
  of('manager.sessions', 'serve call listen end get list migrate'),
  of('manager.transactions', 'begin run inDoubt'),
  of('client', 'query rows openSession logEntries stop sessions.call sessions.listen sessions.end'),
].flat();

/** The other methods, by the reason. */
export const uncalledMethods: Readonly<Record<string, readonly string[]>> = {
  'It carries Raft groups of the application, which raft-moves simulates without a manager.': [
    'manager.raftChannel',
  ],
  'It only reports measurements.': [
    ...of('manager', 'getAllMetrics prometheus paths measureBandwidth dumpTrace'),
    ...of('client', 'getAllMetrics prometheus paths'),
  ],
  'It is another view of what a called method reports.': of(
    'manager',
    'ready getClusterMembers events leadership.events leadership.waitForLeader',
  ),
  'It only affects where or when a query runs. The `balancer` world covers routing.': [
    ...of('manager', 'routeQuery explainRoute setRoutingStrategy forClient'),
    ...of('client', 'explainRoute setRoutingStrategy'),
  ],
  'A message holds no state after its call. The `transport` world covers delivery.': of(
    'manager',
    'onMessage sendMessage broadcastMessage',
  ),
  'It exists only with real sockets and certificates.': [
    'manager.rotate',
    'manager.holdReadiness',
    'client.rotate',
  ],
  'It is called only in the few seeds in which a recovery or reset leaves a transaction in doubt.': [
    'manager.transactions.force',
  ],
  'It needs counted shards, which the `placement` world covers.': of(
    'manager',
    'planShardRecovery recoverShard retryShard',
  ),
  'The `placement` world covers it, with moves and restores.': [
    ...of('manager', 'enableWatch watch'),
    ...of('client', 'enableWatch watch'),
  ],
  'It only reads the catalogue of shards, which the `catalogue` world covers.': [
    ...of('manager', 'shards shardOf'),
    ...of('client', 'shards shardOf'),
  ],
  'It needs placed shards. The drain tests of the manager call it on simulated nodes.': [
    'manager.cancelDrain',
  ],
  'It is not for applications.': [
    ...of('manager', 'assertOpen forShard leadership.publish leadership.close'),
    ...of('client', 'assertOpen connected connectionRoute requestConnection'),
  ],
};

/** Counts each call of a method under its name, such as `manager.locks.once`. */
export function countingCalls<Api extends object>(api: Api, name: string, counters: World['counters']): Api {
  return new Proxy(api, {
    get: (target, key) => {
      const [member, path] = [Reflect.get(target, key) as unknown, `${name}.${String(key)}`];
      if (apiParts.includes(String(key))) return countingCalls(member as object, path, counters);
      if (typeof member !== 'function') return member;
      return (...args: unknown[]): unknown => {
        counters.add(path);
        return member.apply(target, args);
      };
    },
  });
}
