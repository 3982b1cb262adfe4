/**
 * Generates a random fault script, with quiet periods in which nodes make progress. All faults stop at the end, so that a test
 * can check liveness.
 */
import type { Prng } from '@cluster/core';
import { type Optional, unreachable, withoutUndefined } from '@cluster/core/support';
import type { Fault, ScriptedFault } from './faults.ts';

/** Which faults are generated, how often, and for which nodes. */
export interface NemesisOptions {
  readonly nodes: readonly string[];
  /** At this time all faults end. */
  readonly durationMs: number;
  /** Mean interval between faults. Default: a twelfth of the duration. */
  readonly everyMs?: number | undefined;
  /** The longest time that a fault lasts. Default: a quarter of the duration. */
  readonly lastsMaxMs?: number | undefined;
  /** How many nodes may be down at the same time by separate crashes; a blackout stops all. Default: all but one. */
  readonly downMax?: number | undefined;
  /** The maximum clock drift. Keep it within the margin that the protocol assumes. Default 0.04. */
  readonly driftMax?: number | undefined;
  /** The relative frequency of each kind of fault; 0 disables it. */
  readonly weights?: Optional<Record<NemesisFault, number>> | undefined;
}

/** A kind of generated fault. */
export type NemesisFault =
  | 'crash'
  | 'crashAtDisk'
  /** The process is killed while it writes. The next process loses power while it recovers, or soon after. */
  | 'crashTwice'
  | 'blackout'
  /** The machine comes back with an empty disk. */
  | 'wipe'
  | 'pause'
  /** What a node sends and receives is delayed again and again, as in the experiments of Lifeguard. */
  | 'block'
  | 'slow'
  | 'starve'
  | 'drift'
  | 'partition'
  | 'isolate'
  /** Two sides with some nodes between them that reach both. */
  | 'bridge'
  | 'deafen'
  | 'cut'
  | 'network'
  /** One link has low bandwidth, high latency or packet loss, in one direction. */
  | 'link'
  | 'rot'
  | 'badWrite'
  | 'diskFull'
  | 'diskFailing';

const defaultWeights: Readonly<Record<NemesisFault, number>> = {
  crash: 4,
  crashAtDisk: 4,
  crashTwice: 1,
  blackout: 0.5,
  pause: 2,
  slow: 1,
  starve: 1,
  drift: 1,
  partition: 3,
  isolate: 2,
  bridge: 1,
  deafen: 2,
  cut: 2,
  network: 3,
  link: 1,
  // Only on request: it lasts long, and is meant for failure detectors.
  block: 0,
  // Only on request: a node may stop permanently when its disk fails, corrupts data or is lost.
  wipe: 0,
  rot: 0,
  badWrite: 0,
  diskFull: 0,
  diskFailing: 0,
};

/** Generates a random fault script. */
export function nemesis(prng: Prng, options: NemesisOptions): readonly ScriptedFault[] {
  const { durationMs } = options;
  const everyMs = options.everyMs ?? durationMs / 12;
  const lastsMaxMs = options.lastsMaxMs ?? durationMs / 4;
  const weights = { ...defaultWeights, ...withoutUndefined(options.weights) };
  const script: ScriptedFault[] = [];
  for (let atMs = prng.exponential(everyMs); atMs < durationMs; atMs += prng.exponential(everyMs)) {
    const lastsMs = (0.05 + 0.95 * prng.float()) * lastsMaxMs;
    const endMs = Math.min(atMs + lastsMs, durationMs);
    const faults = draw(prng, options, choose(prng, weights), downAt(script, atMs));
    script.push(...faults.map(([at, fault]) => ({ ...fault, atMs: atMs + at * (endMs - atMs) })));
  }
  script.sort((a, b) => a.atMs - b.atMs);
  return [...script, { type: 'calm', atMs: durationMs }];
}

function choose(prng: Prng, weights: Readonly<Record<NemesisFault, number>>): NemesisFault {
  const kinds = Object.entries(weights) as [NemesisFault, number][];
  let at = prng.float() * kinds.reduce((sum, [, weight]) => sum + weight, 0);
  for (const [kind, weight] of kinds) {
    at -= weight;
    if (at < 0) return kind;
  }
  return 'partition';
}

/** Nodes that the script has crashed by then and not yet restarted. */
function downAt(script: readonly ScriptedFault[], atMs: number): ReadonlySet<string> {
  const down = new Set<string>();
  for (const fault of script.toSorted((a, b) => a.atMs - b.atMs)) {
    if (fault.atMs > atMs) break;
    if (fault.type === 'crash' || fault.type === 'crashAtDisk' || fault.type === 'wipe') down.add(fault.node);
    if (fault.type === 'restart') down.delete(fault.node);
  }
  return down;
}

/** A fault and its time, as a part of the whole duration (0 to 1). */
type Timed = readonly [at: number, fault: Fault];

/** A fault that begins, and later ends. */
const lasting = (begin: Fault, end: Fault): Timed[] => [
  [0, begin],
  [1, end],
];

/** Draws a fault of this kind: everything that happens from its beginning to its end. */
function draw(
  prng: Prng,
  { nodes, downMax = nodes.length - 1, driftMax = 0.04 }: NemesisOptions,
  kind: NemesisFault,
  down: ReadonlySet<string>,
): readonly Timed[] {
  const node = prng.pick(nodes) ?? '';
  const others = nodes.filter((name) => name !== node);
  const other = prng.pick(others) ?? node;
  const restart: Fault = { type: 'restart', node };
  const keepsMemory = prng.chance(0.3);
  const operations = prng.below(20);
  const isCrash = kind === 'crash' || kind === 'crashAtDisk' || kind === 'crashTwice' || kind === 'wipe';
  if (isCrash && down.size >= downMax) return [];
  switch (kind) {
    case 'crash':
      return lasting({ type: 'crash', node, keepsMemory }, restart);
    case 'crashAtDisk':
      return lasting({ type: 'crashAtDisk', node, operations, keepsMemory }, restart);
    case 'crashTwice':
      return [
        [0, { type: 'crashAtDisk', node, operations, keepsMemory: true }],
        // In case the disk had nothing to write, so that the process still runs.
        [0.5, { type: 'crash', node, keepsMemory: true }],
        [0.5, restart],
        [0.5, { type: 'crashAtDisk', node, operations: prng.below(12) }],
        [1, restart],
      ];
    case 'blackout':
      // The nodes come back at different times.
      return nodes.flatMap((name): Timed[] => [
        [0, { type: 'crash', node: name }],
        [prng.float(), { type: 'restart', node: name }],
      ]);
    case 'pause':
      return lasting({ type: 'pause', node }, { type: 'resume', node });
    case 'block': {
      const times = 1 + prng.below(4);
      return Array.from({ length: times }, (_, i): Timed[] => [
        [i / times, { type: 'block', node, blocked: true }],
        [(i + 0.5 + 0.45 * prng.float()) / times, { type: 'block', node, blocked: false }],
      ]).flat();
    }
    case 'slow':
      return lasting(
        { type: 'slow', node, meanMs: 1 + 10 * prng.float() },
        { type: 'slow', node, meanMs: 0 },
      );
    case 'starve':
      return lasting(
        { type: 'starve', node, runMs: 5 + 50 * prng.float(), stallMs: 20 + 400 * prng.float() },
        { type: 'starve', node, runMs: 0, stallMs: 0 },
      );
    case 'drift':
      // First fast, then slow, so that timers that were set at one rate come due at another.
      return [
        [0, { type: 'drift', node, rate: 1 + driftMax * prng.float() }],
        [0.5, { type: 'drift', node, rate: 1 - driftMax * prng.float() }],
        [1, { type: 'drift', node, rate: 1 }],
      ];
    case 'wipe':
      return lasting({ type: 'wipe', node }, restart);
    case 'rot':
      return [[0, { type: 'rot', node, bits: prng.between(1, 4) }]];
    case 'badWrite':
      return [[0, { type: 'badWrite', node, fate: prng.chance(0.5) ? 'lost' : 'misdirected' }]];
    case 'bridge': {
      const shuffled = prng.shuffle([...nodes]);
      const between = prng.between(1, Math.max(1, nodes.length - 2));
      const sides = shuffled.slice(between);
      const cut = prng.between(1, Math.max(1, sides.length - 1));
      return lasting(
        { type: 'partition', sides: [sides.slice(0, cut), sides.slice(cut)], isBridged: true },
        { type: 'heal' },
      );
    }
    case 'link': {
      const options = {
        ...(prng.chance(0.5) ? { bytesPerSecond: 2000 + 100_000 * prng.float() } : {}),
        ...(prng.chance(0.5) ? { lossRate: 0.6 * prng.float() } : {}),
        delayMeanMs: 1 + 30 * prng.float(),
        delayShape: prng.pick(['uniform', 'lognormal', 'pareto'] as const) ?? 'pareto',
      };
      return lasting(
        { type: 'link', from: node, to: other, options },
        { type: 'link', from: node, to: other, options: {} },
      );
    }
    case 'partition': {
      const shuffled = prng.shuffle([...nodes]);
      const cut = prng.between(1, Math.max(1, nodes.length - 1));
      return lasting(
        { type: 'partition', sides: [shuffled.slice(0, cut), shuffled.slice(cut)] },
        { type: 'heal' },
      );
    }
    case 'isolate':
      return lasting({ type: 'partition', sides: [[node], others] }, { type: 'heal' });
    case 'deafen': {
      // The node can send but not receive, or the other way round.
      const receives = prng.chance(0.5);
      const links = others.map((name) => (receives ? { from: node, to: name } : { from: name, to: node }));
      return links.flatMap((link) => lasting({ type: 'cut', ...link }, { type: 'mend', ...link }));
    }
    case 'cut':
      return lasting({ type: 'cut', from: node, to: other }, { type: 'mend', from: node, to: other });
    case 'network': {
      const options = {
        lossRate: prng.chance(0.6) ? 0.3 * prng.float() : 0,
        duplicateRate: prng.chance(0.6) ? 0.3 * prng.float() : 0,
        reorderRate: prng.chance(0.6) ? 0.3 * prng.float() : 0,
        delayMeanMs: prng.chance(0.4) ? 1 + 40 * prng.float() : 1,
      };
      return lasting({ type: 'network', options }, { type: 'network', options: {} });
    }
    case 'diskFull':
      return lasting({ type: 'diskFull', node, full: true }, { type: 'diskFull', node, full: false });
    case 'diskFailing':
      return lasting({ type: 'diskFailing', node, rate: 0.3 }, { type: 'diskFailing', node, rate: 0 });
    default:
      return unreachable(kind);
  }
}
