/** @packageDocumentation State machines as pictures, and in the formats that other programs read. */
export type { Chart } from './chart.ts';
export { configJsonOf } from './config-json.ts';
export { layoutVersion } from './layout.ts';
export { elkWorkerPath, layoutOutline } from './layout-in-process.ts';
export { mermaidOf } from './mermaid.ts';
export { type Outline, outlineOf } from './outline.ts';
export { scxmlOf } from './scxml.ts';
export { svgOf } from './svg.ts';
