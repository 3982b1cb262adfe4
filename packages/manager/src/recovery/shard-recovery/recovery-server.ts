/** Responds to the coordinator of a shard's recovery. Every node does, because one that does not counts as down. */
import { formatDuration } from '@cluster/core/support';
import type { NodeContext } from '../../base/context.ts';
import type { RevocationsComponent } from '../../replication/coordination/ports.ts';
import { Deadline } from '../../base/deadline.ts';
import { managerError } from '../../base/errors.ts';
import type { NodeMembership } from '../../network/membership/node-membership.ts';
import { handleControl, settled } from '../../network/messaging/control.ts';
import { controlMessages } from '../../network/messaging/control-messages.ts';
import type { EntryReport, EntryStep } from '../../network/messaging/hold-schemas.ts';
import type { MessengerComponent } from '../../network/messaging/ports.ts';
import type {
  ExtendedRecoveryStep,
  RecoveryStep,
  SurvivorReport,
} from '../../network/messaging/recovery-schemas.ts';
import type { CatalogueComponent } from '../../replication/catalogue/ports.ts';
import { cannotHost, type ShardHostComponent } from '../../replication/hosting/ports.ts';
import type { LogPort } from '../../replication/ports.ts';
import type { Shard } from '../../replication/shard.ts';
import type { Generations } from './generations.ts';

export interface RecoveryServerParts {
  readonly context: NodeContext;
  readonly catalogue: CatalogueComponent;
  readonly messenger: MessengerComponent;
  readonly members: Pick<NodeMembership, 'nodes'>;
  readonly revocations: RevocationsComponent | null;
  readonly logs: ReadonlyMap<number, LogPort>;
  readonly shardHost: ShardHostComponent;
  readonly databases: readonly Shard[];
}

/** For a step whose time does not depend on the size of the shard. */
export const stepMs = 30_000;
const pollMs = 50;
/** After a skip, a batch that takes this long may have another endless entry. */
const endlessMs = 10_000;

/** @param generations null on a node that cannot host counted shards. */
export function serveRecovery(parts: RecoveryServerParts, generations: Generations | null): void {
  const { catalogue, context, databases, logs, members, messenger, revocations } = parts;
  const { clock, nodeId } = context;
  const nodeReport = (): SurvivorReport => ({
    replicas: [],
    has: 'nothing',
    connected: members.nodes().flatMap(({ id }) => (messenger.isConnected(id) ? id : [])),
    prepared: databases.flatMap(({ watch }) => watch.preparedId ?? []),
  });
  const report = async (group: number): Promise<SurvivorReport> => {
    const hosted = await generations?.of(group)?.report();
    return { ...nodeReport(), ...hosted };
  };

  /** The change is made already. Repeating it makes this node follow the control store. */
  const awaitRevocation = async (name: string, deadline: Deadline): Promise<void> => {
    await revocations?.change(name, true, deadline);
    while (revocations?.names().includes(name) === false) {
      deadline.check('MANAGER_QUERY_TIMEOUT');
      await deadline.sleep(pollMs);
    }
  };

  /** The groups whose replica was held for a skip, until the next survey, with which every recovery begins. */
  const held = new Set<number>();
  /** By group, the log ID that a skip has last staged here. */
  const stagedBySkip = new Map<number, string>();

  /** The index jump applies the whole log and compacts it, so only the caller limits its time, unless the next skip may be due. */
  const awaitService = async ({ group, log: logId }: RecoveryStep, signal: AbortSignal): Promise<void> => {
    const log = logs.get(group) as LogPort;
    const isSkip = stagedBySkip.get(group) === logId;
    for (;;) {
      const { lastIndex, log: own, repair } = log.status();
      if (log.hasFailed() || repair !== null || lastIndex === 0 || (own ?? logId) !== logId)
        throw managerError(
          'MANAGER_RECOVERY_UNFINISHED',
          `The new replica has stopped: ${repair?.reason ?? 'see the log output of that node'}.`,
        );
      if (isSkip && parts.shardHost.guard?.isStuck(group, endlessMs) === true)
        throw managerError(
          'MANAGER_RECOVERY_UNFINISHED',
          `The new replica has been applying one batch for ${formatDuration(endlessMs)}, and continues. If an entry never ends, skip that one too. If the log output names none, kill and restart that node until it does.`,
        );
      const deadline = new Deadline(clock, stepMs, signal);
      deadline.check('MANAGER_NO_LEADER');
      const isServing = await log.barrier({ timeoutMs: 1000, signal }).then(
        () => true,
        () => false,
      );
      if (isServing && log.status().log === logId) return;
      await deadline.sleep(pollMs);
    }
  };

  const take = async (request: RecoveryStep, signal: AbortSignal): Promise<SurvivorReport> => {
    const { generation, group, log } = request;
    const [deadline, host] = [new Deadline(clock, stepMs, signal), generations?.of(group)];
    if (request.step === 'fence') {
      for (const id of request.revoked) await awaitRevocation(`node/${id}`, deadline);
      await host?.fence({ generation, log });
      return report(group);
    }
    if (request.step === 'record') await catalogue.recordGeneration(group, generation, log, deadline);
    else if (host === undefined) return cannotHost(group);
    else if (request.step === 'stage') {
      const { directory: survivor } = request;
      // A skip takes this step if its source has applied the entry.
      if (held.has(group)) stagedBySkip.set(group, log);
      await host.stage({ type: 'staged', generation, log, survivor }, (copy, setAside) =>
        copy.recoverFrom(setAside.logIn(survivor), { nodeId, log }),
      );
    } else {
      await host.reconcile();
      await awaitService(request, signal);
    }
    return nodeReport();
  };

  const takeExtended = async (request: ExtendedRecoveryStep): Promise<SurvivorReport> => {
    const host = generations?.of(request.group) ?? (await cannotHost(request.group));
    // A closed replica no longer knows its prepared transaction.
    const before = nodeReport();
    if (request.step === 'check') await host.checkSpace();
    else if (request.step === 'pause') return { ...before, ...(await host.pause(request, request.recovery)) };
    else if (request.step === 'stop') await host.stopPaused(request.recovery);
    else host.resumePaused(request.recovery);
    return before;
  };

  handleControl(messenger, controlMessages.extendedRecoveryStep, (request) =>
    settled(nodeId, () => takeExtended(request)),
  );
  const takeAboutEntry = async (request: EntryStep): Promise<EntryReport> => {
    const { group, index, log } = request;
    const [host, { guard }] = [generations?.of(group), parts.shardHost];
    if (host === undefined || guard === undefined) return cannotHost(group);
    if (request.step === 'hold') {
      held.add(group);
      await guard.hold(group, log, index);
    } else if (request.step === 'stage') {
      stagedBySkip.set(group, log);
      const { directory: survivor, generation } = request;
      await host.stage({ type: 'staged', generation, log, survivor }, (copy, setAside) =>
        copy.recoverFrom(setAside.logIn(survivor), { nodeId, log }, index),
      );
    }
    return { state: guard.stateOf(group, log, index), held: guard.heldEntry(group, log) };
  };

  handleControl(messenger, controlMessages.entryStep, (request) =>
    settled(nodeId, () => takeAboutEntry(request)),
  );
  handleControl(messenger, controlMessages.recoverySurvey, ({ group }) => {
    held.delete(group);
    return settled(nodeId, () => report(group));
  });
  handleControl(messenger, controlMessages.recoveryStep, (request, { signal }) =>
    settled(nodeId, () => take(request, signal)),
  );
}
