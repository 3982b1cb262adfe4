import { expect, it } from 'vitest';
import { apiEntries } from '../src/reference/api-exports.ts';
import { packagePage } from '../src/reference/package-page.ts';
import { workspacePackages } from '../src/workspace.ts';
import { plantedWorkspace } from './planted-workspace.ts';

const index = `
export { Bell, type Tone, /** @internal */ Gong as Bong } from './bell.ts';
export type { Clock } from '@cluster/core';
/** @internal */
export { Gong } from './bell.ts';
/** How loud: from 0 to 1. */
export const loudness = (of: Bell): number => of.tone.length;
`;

const bell = `
class Thing {
  /** Ends it. */
  async stop(): Promise<void> {}
}
interface Loud {
  /** As it is heard from afar. */
  readonly tone: Tone;
}
/** Rings, see {@link Bell.ring}. */
export class Bell extends Thing implements Loud {
  readonly tone: Tone = 'high';
  #count = 0;
  /**
   * Rings.
   * @throws ClusterError \`BELL_BROKEN\`
   */
  ring(
    times: number,
    // Not for the page.
    options: { readonly softly?: boolean } = {},
  ): void {
    this.#count += times;
  }
  /** Sounds for a while. */
  hum(): void;
  hum(seconds: number): void;
  hum(_seconds?: number): void {}
  /** @internal */
  swing(): void {}
}
export type Tone = 'high' | 'low';
export class Gong {}
`;

it('lists the main names, then the other exports, and nothing private', () => {
  const { root, plant } = plantedWorkspace();
  plant('packages/sim/src/index.ts', index);
  plant('packages/sim/src/bell.ts', bell);
  const [sim] = workspacePackages(root).filter(({ name }) => name === 'sim');
  if (sim === undefined) throw new Error('There is no package sim.');
  const { text } = packagePage('sim', apiEntries(sim), ['Bell']);
  expect(text.slice(text.indexOf('## '))).toBe(`## Start here

### Bell

From \`@cluster/sim\`.

Rings, see \`ring\`.

- \`readonly tone: Tone\` As it is heard from afar.
- \`ring(times: number, options: { readonly softly?: boolean } = {}): void\` Rings. Throws \`BELL_BROKEN\`
- \`hum(): void\` Sounds for a while.
- \`hum(seconds: number): void\`
- \`stop(): Promise<void>\` Ends it.

## Other exports

### loudness

From \`@cluster/sim\`.

\`loudness = (of: Bell): number\`

How loud: from 0 to 1.

### Tone

From \`@cluster/sim\`.

\`type Tone = 'high' | 'low'\`

## Re-exported

- \`Clock\` of \`@cluster/core\`
`);
});
