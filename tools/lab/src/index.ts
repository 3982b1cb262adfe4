/** @packageDocumentation Builds the browser page of `@cluster/lab`: one HTML file with the simulator and all statecharts. */
export { buildPage } from './build-page.ts';
