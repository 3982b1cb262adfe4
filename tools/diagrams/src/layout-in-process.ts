/** Lays out a statechart with an ELK that runs in this thread. */
import { createRequire } from 'node:module';
import ElkModule, { type ELK } from 'elkjs/lib/elk.bundled.js';
import type { Chart } from './chart.ts';
import { layoutWith } from './layout.ts';
import type { Outline } from './outline.ts';

// The module is CommonJS, whose default export TypeScript and Node see differently.
const Elk = ((ElkModule as unknown as { default?: unknown }).default ?? ElkModule) as new () => ELK;
const elk = new Elk();

export const layoutOutline = (packageName: string, id: string, outline: Outline): Promise<Chart> =>
  layoutWith(elk, packageName, id, outline);

/** The file of ELK's script for a Web Worker. */
export const elkWorkerPath = (): string =>
  createRequire(import.meta.url).resolve('elkjs/lib/elk-worker.min.js');
