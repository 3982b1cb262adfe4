/**
 * @packageDocumentation A Vitest setup file: `setupFiles: ['@cluster/lab/vitest']`. It enables tracing on every node that a test file
 * starts. When a test fails, it merges the traces of the nodes that ran during the test into one file under `.cluster/failures`, and
 * prints the command that opens it.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { mkdir, writeFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { decodeTrace, encodeTrace, type Recording } from '@cluster/core';
import { recordingChannel } from '@cluster/core/node/support';
import { afterAll, beforeEach, type RunnerTestCase } from 'vitest';
import { mergeTraces } from '../merge.ts';

const directory = '.cluster/failures';

/** Includes nodes that were started before the test, e.g. in `beforeAll`. */
const running = new Set<Recording>();
/** The recordings of each test in progress. There are several with `test.concurrent`. */
const tests = new Set<Set<Recording>>();

function onRecording(recording: unknown): void {
  for (const recordings of [running, ...tests]) recordings.add(recording as Recording);
}

async function writeTrace(
  { id, name, file }: RunnerTestCase,
  recordings: readonly Recording[],
): Promise<void> {
  const traces = await Promise.all(recordings.map(async (recording) => decodeTrace(await recording.dump())));
  const records = mergeTraces(traces);
  if (!records.some(({ kind }) => kind === 'step')) return;
  const slug = `${basename(file.name).split('.')[0]} ${name}`.slice(0, 80);
  // The ID tells apart tests of the same name.
  const path = `${directory}/${`${slug} ${id}`.replaceAll(/\W+/g, '-')}.cltrace`;
  await mkdir(directory, { recursive: true });
  await writeFile(path, encodeTrace(records));
  process.stderr.write(`Trace of the failed test "${name}":\n  npx cluster-lab ${path}\n`);
}

subscribe(recordingChannel, onRecording);
afterAll(() => void unsubscribe(recordingChannel, onRecording));

beforeEach(({ task, onTestFailed, onTestFinished }) => {
  for (const recording of running) if (recording.isClosed) running.delete(recording);
  const recordings = new Set(running);
  tests.add(recordings);
  onTestFinished(() => void tests.delete(recordings));
  onTestFailed(() => writeTrace(task, [...recordings]));
});
