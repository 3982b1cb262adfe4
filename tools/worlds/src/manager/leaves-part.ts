/**
 * Tests graceful leave. An orchestrator that ignores the state of the cluster tells voters to leave, and starts them
 * again with a newer release. Draining takes any time from an instant to many permit lifetimes.
 */
import type { Done, Prng } from '@cluster/core';
import { GracefulLeave, LeavePermits } from '@cluster/manager/internal';
import type { commandVersionMachine, leaveMachine, leavePermitsMachine } from '@cluster/manager/machines';
import { simulatedCalls } from './calls.ts';
import { CommandVersions } from './command-versions.ts';
import type { Frame, ManagerNode, Part } from './frame.ts';
import { QuorumChecker } from './planned-stops.ts';

/** Machines with a planted bug. */
export interface LeavesMutant {
  readonly leave?: typeof leaveMachine;
  readonly permits?: typeof leavePermitsMachine;
  readonly commandVersion?: typeof commandVersionMachine;
}

const timings = { retryMs: 50, leaderlessMs: 300, permitMs: 100, stopMs: 500, silentMs: 50 };
const times = { orderMs: 300, leaveQuorumWaitMs: 3000, drainMsMax: 900, downMsMax: 1200 };
/** The age of the leader's view when it grants a permit, the response, and the permit's lifetime, with room for clock drift. */
const detectionMs = 1.5 * (timings.silentMs + timings.retryMs + timings.permitMs);
const ok = { ok: true, value: undefined } as const;

interface Process {
  readonly node: ManagerNode;
  readonly leave: GracefulLeave;
  readonly permits: LeavePermits;
  isLeaving: boolean;
}

export class LeavesPart implements Part {
  readonly #frame: Frame;
  readonly #prng: Prng;
  readonly #mutant: LeavesMutant;
  readonly #quorum: QuorumChecker;
  readonly #versions: CommandVersions;
  readonly #processes = new Map<string, Process>();
  /** Nodes that have left and not started again. */
  readonly #stopped = new Set<string>();
  /** When the leader last heard from each voter. */
  readonly #heardMs = new Map<string, number>();
  #leader: string | null = null;
  #term = 0;

  constructor(frame: Frame, prng: Prng, mutant: LeavesMutant) {
    this.#frame = frame;
    this.#prng = prng;
    this.#mutant = mutant;
    this.#quorum = new QuorumChecker(frame);
    this.#versions = new CommandVersions(frame, mutant.commandVersion);
  }

  boot(node: ManagerNode): void {
    const { name, ports } = node;
    const { log, world } = this.#frame;
    if (!log.memberNames.includes(name)) return;
    this.#versions.boot(node, this.#stopped.delete(name));
    const calls = simulatedCalls(ports, 'leaves');
    const shared = {
      nodeId: name,
      clock: ports.clock,
      tracer: ports.tracer,
      timings,
      status: () => this.#statusAt(name),
      onBug: (error: unknown) => world.fail('no core throws', `${name}: ${String(error)}`),
    };
    const permits = new LeavePermits({
      ...shared,
      boots: () => this.#boots(),
      machine: this.#mutant.permits,
    });
    const leave = new GracefulLeave({
      ...shared,
      leaveQuorumWaitMs: times.leaveQuorumWaitMs,
      machine: this.#mutant.leave,
      requestPermit: (leader, timeoutMs, done) => {
        if (leader === name) return permits.request(name, (value) => done({ ok: true, value }));
        calls.ask(leader, new Uint8Array(0), timeoutMs, (outcome) =>
          done(
            outcome.ok
              ? { ok: true, value: JSON.parse(new TextDecoder().decode(outcome.value)) as string | null }
              : outcome,
          ),
        );
      },
    });
    calls.serve((from, _request, done) =>
      permits.request(from, (denial) => {
        if (denial !== null) world.counters.add('leavesDenied');
        done({ ok: true, value: new TextEncoder().encode(JSON.stringify(denial)) });
      }),
    );
    this.#processes.set(name, { node, leave, permits, isLeaving: false });
    const refresh = (): void => {
      permits.refresh();
      ports.clock.setTimer(timings.retryMs, refresh);
    };
    refresh();
  }

  begin(): void {
    const { faultsEndMs, log, world } = this.#frame;
    world.after(this.#prng.exponential(times.orderMs), () => {
      if (world.nowMs > faultsEndMs) return;
      this.begin();
      const name = this.#prng.pick(log.memberNames) as string;
      const process = this.#processes.get(name);
      if (process?.isLeaving === false && world.isUp(name) && !world.isPaused(name)) this.#leave(process);
    });
  }

  check(): void {
    const { log, world } = this.#frame;
    this.#quorum.observe();
    if (log.leader !== this.#leader) {
      this.#leader = log.leader;
      this.#term++;
      this.#heardMs.clear();
    }
    if (log.leader === null) return;
    for (const name of log.memberNames)
      if (world.isUp(name) && !world.isPaused(name) && world.reaches(name, log.leader))
        this.#heardMs.set(name, world.nowMs);
  }

  open(): string | null {
    const leaving = [...this.#processes].find(([, { isLeaving }]) => isLeaving);
    return leaving === undefined ? this.#versions.open() : `${leaving[0]} is leaving, or has not returned`;
  }

  #leave(process: Process): void {
    const { leave, node } = process;
    const { log, world } = this.#frame;
    const { name, ports } = node;
    process.isLeaving = true;
    const slowly = (done: Done<void>): void =>
      void ports.clock.setTimer(this.#prng.chance(0.5) ? 1 : this.#prng.float() * times.drainMsMax, () =>
        done(ok),
      );
    let pausedMs = world.pausedMs(name);
    const steps = {
      leftMs: () => times.leaveQuorumWaitMs,
      drainSessions: slowly,
      transferLeadership: (done: Done<void>) => {
        if (log.leader === name) log.handOver(this.#prng.pick(log.memberNames) as string);
        done(ok);
      },
      finishCalls: slowly,
      releaseLease: (done: Done<void>) => done(ok),
      announce: (done: Done<void>) => done(ok),
    };
    leave.awaitPermit(() => {
      pausedMs = world.pausedMs(name);
      leave.drain(steps, () => {
        // Without a permit the wait has timed out: that stop is the orchestrator's decision, like a crash.
        if (leave.isPermitted && world.pausedMs(name) === pausedMs) {
          world.counters.add('leavesPermitted');
          this.#quorum.check(name, detectionMs);
        }
        this.#stopped.add(name);
        world.after(0, () => world.crash(name));
        world.after(1 + this.#prng.float() * times.downMsMax, () => world.restart(name));
      });
    });
  }

  #statusAt(name: string) {
    const { log, world } = this.#frame;
    return {
      role: this.#leader === name ? ('leader' as const) : ('follower' as const),
      term: this.#term,
      leaderId: this.#leader,
      voters: log.memberNames,
      isCutOff: false,
      commitIndex: 0,
      followers: Array.from(this.#heardMs, ([nodeId, atMs]) => ({
        nodeId,
        matchIndex: 0,
        heardMsAgo: world.nowMs - atMs,
      })),
    };
  }

  #boots(): Record<string, string> {
    const up = [...this.#processes].filter(([name]) => this.#frame.world.isUp(name));
    return Object.fromEntries(up.map(([name, { node }]) => [name, String(node.ports.incarnation)]));
  }
}
