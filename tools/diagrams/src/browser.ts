/** @packageDocumentation What the lab's page needs to lay out a machine definition. ELK itself is not part of it. */
import ElkModule, { type ELK } from 'elkjs/lib/elk-api.js';

export type { Chart } from './chart.ts';
export { layoutWith } from './layout.ts';
export { outlineOfDefinition } from './outline.ts';
export type { ELK as Elk };

/** @param workerUrl the script at `elkWorkerPath()`. */
export const elkInWorker = (workerUrl: string): ELK =>
  // The module is CommonJS, whose default export TypeScript and a bundler see differently.
  new (ElkModule as unknown as new (options: object) => ELK)({ workerUrl });
