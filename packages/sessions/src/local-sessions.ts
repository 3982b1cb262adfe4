import type { AnyLogger, Clock, WallClock } from '@cluster/core';
import { guardedLogger, withCallerFrames } from '@cluster/core/support';
import { localCoordination } from '@cluster/leases';
import { sessionsConfigSchema } from './config.ts';
import { SessionEngine } from './engine.ts';
import { type Sessions, SessionService } from './service.ts';
import { sessionReconcilers } from './slots/reconcilers.ts';

/** Single-node sessions without backup replicas, for testing handlers. */
export function localSessions({
  clock,
  wallClock,
  logger,
}: {
  readonly clock: Clock;
  readonly wallClock: WallClock;
  /** Receives the errors of `close()` handlers. */
  readonly logger?: AnyLogger | undefined;
}): {
  readonly sessions: Sessions;
  readonly stop: () => void;
} {
  const nodeId = 'local';
  const coordination = localCoordination({ nodeId, clock, wallClock });
  for (const reconciler of sessionReconcilers({ clock, settleMs: 0, gatherMs: 0 }))
    coordination.addReconciler(reconciler);
  const { records, lease, controlStore } = coordination;
  const channel = { call: () => undefined, copy: () => undefined };
  const { max: ownMax, bytesMax, idleMs } = sessionsConfigSchema.parse({});
  const shared = { nodeId, clock, records, lease, controlStore, channel };
  const engine = new SessionEngine({
    ...shared,
    wallClock,
    logger: guardedLogger(logger),
    tracer: undefined,
    limits: { ownMax, bytesMax, idleMs, copySilenceMs: 100 },
    afterTurn: (run) => void clock.setTimer(0, run),
    onMoved: () => undefined,
    onMigrated: () => undefined,
    onBug: (error) => {
      throw error;
    },
  });
  const sessions = new SessionService({ ...shared, engine, isAlive: () => true, timeoutMs: 5000, idleMs });
  const stop = (): void => {
    engine.stop();
    coordination.stop();
  };
  return { sessions: withCallerFrames(sessions), stop };
}
