/** Buttons that load the checkpoints of live nodes into the simulator. */
import { stringifyPlain } from '@cluster/core/support';
import type { JSX } from 'preact';
import { dependOn } from '../depend-on.ts';
import { embeddedCharts } from '../embedded.ts';
import { diedAtMs, hasOtherRelease, liveStart } from '../run/live-start.ts';
import { OpenRun } from '../run/open-run.ts';
import { milliseconds } from '../run/labels.ts';
import { openRun, simulatorLoaded } from '../simulator.ts';
import { growth, isPlaying, notice, open, refuse, run, seekTime, timeMs } from '../state.ts';

/** Long enough for an election, and for a death to be declared. */
const shownMs = 5000;

export function LiveActions(): JSX.Element | null {
  dependOn(growth);
  const { value } = run;
  if (value === null || value.log.states.length === 0) return null;
  const dead = value.log.nodes.filter((node) => diedAtMs(value.log, node) !== null);
  return (
    <div class="acts">
      <button
        title="Simulate from the checkpoints before this step, and inject faults there"
        onClick={() => void forkLive(value)}
      >
        Continue in the simulator
      </button>
      {dead.map((node) => (
        <button key={node} onClick={() => void forkLive(value, node)}>
          What if {node} had not died?
        </button>
      ))}
    </div>
  );
}

/** @param spared a node that died, and stays alive in the fork. */
async function forkLive(from: OpenRun, spared?: string): Promise<void> {
  try {
    const { log } = from;
    const found = liveStart(log, spared === undefined ? timeMs.value : Infinity, spared);
    if (found === null) throw new Error('The nodes have not sent a consistent set of checkpoints yet.');
    const { start, atMs } = found;
    await simulatorLoaded();
    const ours = Array.from(embeddedCharts().values(), ({ definition }) => definition);
    if (hasOtherRelease(log, ours))
      throw new Error(
        'The simulator cannot continue a node of another release. Use the lab of the release that all nodes run.',
      );
    const spec = { world: 'live', seed: 1, from: stringifyPlain(start) };
    const title = spared === undefined ? `simulated from ${milliseconds(atMs)}` : `${spared} has not died`;
    const next = new OpenRun(title, openRun(spec), { from, after: log.indexAt(atMs) });
    const untilMs = spared === undefined ? 0 : shownMs;
    next.advance(untilMs, 1000);
    isPlaying.value = false;
    timeMs.value = 0;
    open(next);
    seekTime(Math.min(untilMs, next.log.endMs));
    const text = [
      `Membership and Raft logs of ${start.nodes.map(({ node }) => node).join(', ')} continue from their checkpoints at ${milliseconds(atMs)}.`,
      'Later writes are replayed without their payload. Nodes that are not inspected do not respond.',
      ...start.crashes.map(({ node, atMs: ms }) => `${node} dies after ${milliseconds(ms)}, as it did.`),
    ];
    notice.value = { text: text.join(' '), isBad: false };
  } catch (error) {
    refuse(error);
  }
}
