import { ManualClock } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import { type ControlMessage, unwrap } from '../../../src/network/messaging/control.ts';
import { controlMessages } from '../../../src/network/messaging/control-messages.ts';
import type { Settled } from '../../../src/network/messaging/control-schemas.ts';
import { serveRecovery } from '../../../src/recovery/shard-recovery/recovery-server.ts';
import { FakeLog, FakeMessenger } from '../../fakes.ts';

const group = 3;
const [former, next, abandoned] = ['000000000000a', '000000000000b', '000000000000c'];
const staging = { step: 'stage', group, generation: 1, directory: 'set-aside/shard-3.1' } as const;
const nothing = async (): Promise<undefined> => undefined;

/** A host whose new replica applies one batch for 15 s, and serves afterwards. */
function setUp() {
  const [clock, log, messenger] = [new ManualClock(), new FakeLog(), new FakeMessenger()];
  log.state = { ...log.state, lastIndex: 9, log: next, repair: null };
  log.barrierPlan = async () => (clock.nowMs() < 15_000 ? Promise.reject(new Error('timed out')) : 9);
  const guard = {
    hold: nothing,
    stateOf: () => 'held',
    heldEntry: () => 7,
    isStuck: (_group: number, ms: number) => clock.nowMs() >= ms,
  };
  const parts = {
    context: { clock, nodeId: 'n1' },
    messenger,
    members: { nodes: () => [] },
    logs: new Map([[group, log]]),
    shardHost: { guard },
    databases: [],
  };
  const host = { report: nothing, stage: nothing, reconcile: nothing };
  serveRecovery(parts as never, { of: () => host } as never);
  const ask = async <Request, Report>(
    { id, request, response }: ControlMessage<Request, Settled<Report>>,
    body: NoInfer<Request>,
  ): Promise<Report> => {
    const peer = { signal: new AbortController().signal };
    const reply = await messenger.handlers.get(id)?.(request.encode(body), peer as never);
    return unwrap(response.decode(reply as Uint8Array));
  };
  const steps = {
    survey: () => ask(controlMessages.recoverySurvey, { group }),
    hold: () => ask(controlMessages.entryStep, { step: 'hold', group, log: former, index: 7 }),
    stage: () => ask(controlMessages.recoveryStep, { ...staging, log: next }),
    stageSkip: () => ask(controlMessages.entryStep, { ...staging, log: next, index: 7 }),
    stageAbandonedSkip: () => ask(controlMessages.entryStep, { ...staging, log: abandoned, index: 7 }),
  };
  return async (before: readonly (keyof typeof steps)[]): Promise<string> => {
    for (const step of before) await steps[step]();
    const outcome = ask(controlMessages.recoveryStep, {
      step: 'install',
      group,
      generation: 1,
      log: next,
    }).then(
      () => 'installed',
      (error: Error) => error.message,
    );
    await clock.advance(16_000);
    return outcome;
  };
}

it.each([
  [['hold', 'survey', 'stage']],
  [['hold', 'stageAbandonedSkip', 'survey', 'stage']],
  // The coordinator stages a backup without a message.
  [['hold', 'stageAbandonedSkip', 'survey']],
] as const)('a recovery after an abandoned skip waits for a long batch: %j', async (steps) => {
  expect(await setUp()(steps)).toBe('installed');
});

it.each([
  [['survey', 'hold', 'stageSkip']],
  // The source has applied the entry.
  [['survey', 'hold', 'stage']],
  // Another operator requests a plan meanwhile.
  [['survey', 'hold', 'survey', 'stageSkip', 'survey']],
  [['survey', 'hold', 'stage', 'survey']],
] as const)('a skip reports a batch that may never end: %j', async (steps) => {
  expect(await setUp()(steps)).toContain('If an entry never ends');
});
