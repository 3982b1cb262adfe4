/** Opens traces that are dropped on the page or chosen, a run in its address, and traces that the page was built with. */
import { runOf } from './address.ts';
import { stopAtBreakpoint } from './breakpoints.ts';
import { fillForm, isFormAsked } from './form.ts';
import { showIncident } from './report.ts';
import { readTraceFile } from './run/read-trace.ts';
import {
  begin,
  beside,
  growth,
  index,
  isPlaying,
  notice,
  open,
  refuse,
  run,
  runs,
  search,
  seek,
  seekBreak,
  seekSeq,
  speed,
  timeMs,
} from './state.ts';
import { ownRuns, simulatorLoaded } from './simulator.ts';
import { isByStep } from './views/space-time.tsx';
import { mergeLogs } from './run/merge-logs.ts';
import { OpenRun } from './run/open-run.ts';

function cutOffNotice(traces: readonly OpenRun[]): typeof notice.value {
  const cutOff = traces.filter(({ isCutOff }) => isCutOff).map(({ title }) => title);
  const text = `${cutOff.join(', ')} is truncated. The complete steps are shown.`;
  return cutOff.length === 0 ? null : { text, isBad: false };
}

export function showTraces(given: readonly OpenRun[]): void {
  if (given.length === 0) return;
  const joined = mergeLogs(given.map(({ log }) => log));
  const traces = joined === null ? given : [new OpenRun(given.map(({ title }) => title).join(' + '), joined)];
  runs.value = [];
  beside.value = null;
  timeMs.value = 0;
  isPlaying.value = false;
  notice.value = cutOffNotice(given);
  // A search from another trace would hide the steps of this one.
  search.value = '';
  for (const trace of traces) open(trace);
  const [{ log, spec }] = traces as readonly [OpenRun];
  if (spec !== null) fillForm(spec);
  isFormAsked.value = false;
  // When messages take much less time than passes between them, their arrows would all be vertical.
  isByStep.value = log.flightMs < 4;
  speed.value = isByStep.value ? 0.01 : 0.1;
  if (log.broke === undefined) showIncident();
  else seekBreak();
}

export async function openFiles(files: readonly File[]): Promise<void> {
  try {
    const traces: OpenRun[] = [];
    let isShown = false;
    for (const file of files) {
      const onProgress = (share: number, begun: OpenRun | null): void => {
        // The beginning of a long trace can be read while the rest comes. Several traces are joined first.
        if (begun !== null && files.length === 1 && !isShown) {
          isShown = true;
          showTraces([begun]);
          seek(0);
        }
        growth.value++;
        notice.value = { text: `Opening ${file.name}: ${Math.round(100 * share)} %`, isBad: false };
      };
      traces.push(await readTraceFile(file, onProgress));
    }
    // Where the data of a real node ends is known only now.
    if (!isShown || traces[0]?.log.isReal === true) return showTraces(traces);
    growth.value++;
    notice.value = cutOffNotice(traces);
    if (index.value === 0) seekBreak();
  } catch (error) {
    refuse(error);
  }
}

/** Opens the compressed traces that `cluster-lab FILE` has embedded in the page. */
async function openEnclosed(): Promise<boolean> {
  const enclosed = [...document.querySelectorAll<HTMLScriptElement>('script[type="application/x-cltrace"]')];
  const traces: OpenRun[] = [];
  for (const { dataset, textContent } of enclosed) {
    const bytes = Uint8Array.from(atob(textContent ?? ''), (letter) => letter.charCodeAt(0));
    traces.push(await readTraceFile(new File([bytes], dataset['name'] ?? 'trace')));
  }
  showTraces(traces);
  // `--break` opens the run at its first hit.
  stopAtBreakpoint(-1, (run.value?.log.length ?? 0) - 1);
  return traces.length > 0;
}

/** Begins a run of what the user has given, when there is no trace of it. */
async function openOwn(): Promise<boolean> {
  await simulatorLoaded();
  const [world] = ownRuns().keys();
  if (world === undefined) return false;
  await begin({ world, seed: 1, faults: true });
  seek(Infinity);
  return true;
}

/** Opens what the address or the page itself contains. @returns false when there is nothing. */
export async function openAsked(): Promise<boolean> {
  try {
    const shared = runOf(location.hash);
    if (shared === null) {
      const isOpen = (await openEnclosed()) || (await openOwn());
      await simulatorLoaded();
      for (const problem of globalThis.clusterLabProblems ?? []) refuse(new Error(problem));
      return isOpen;
    }
    await begin(shared.spec);
    if (shared.at !== null) seekSeq(shared.at);
  } catch (error) {
    refuse(error);
  }
  return true;
}
