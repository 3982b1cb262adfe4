/** Writes a simulated run into the address of the page, and reads it from there, so that a run can be shared as a link. */
import type { LabSpec } from '@cluster/worlds/lab';

export interface SharedRun {
  readonly spec: LabSpec;
  /** The number of the step that was shown; null: none. */
  readonly at: number | null;
}

const own = new Set(['world', 'seed', 'nodes', 'script', 'at']);
const scriptLettersMax = 100_000;

export function addressOf({ spec, at }: SharedRun): string {
  const { world, seed, nodes, script = [], ...others } = spec;
  const fields = new URLSearchParams({ seed: String(seed), world });
  if (nodes !== undefined) fields.set('nodes', String(nodes));
  for (const [key, value] of Object.entries(others))
    if (value !== undefined) fields.set(key, JSON.stringify(value));
  if (script.length > 0) fields.set('script', JSON.stringify(script));
  if (at !== null) fields.set('at', String(at));
  return `#${fields.toString()}`;
}

/** @returns null for an address that names no run. @throws Error that says what is wrong with one that does. */
export function runOf(address: string): SharedRun | null {
  const fields = new URLSearchParams(address.replace(/^#/, ''));
  if (!fields.has('seed')) return null;
  const whole = (name: string, otherwise: number): number => {
    const text = fields.get(name) ?? String(otherwise);
    if (!/^\d{1,15}$/.test(text)) throw new Error(`the ${name} in the URL is not an integer`);
    return Number(text);
  };
  const json = (name: string, text: string): unknown => {
    try {
      return JSON.parse(text);
    } catch {
      throw new Error(`the ${name} in the URL is not valid JSON`);
    }
  };
  const scriptText = fields.get('script') ?? '[]';
  if (scriptText.length > scriptLettersMax)
    throw new Error('the script in the URL exceeds 100,000 characters');
  const others = [...fields].filter(([key]) => !own.has(key)).map(([key, text]) => [key, json(key, text)]);
  const spec = {
    ...Object.fromEntries(others),
    world: fields.get('world') ?? 'raft',
    seed: whole('seed', 1),
    ...(fields.has('nodes') ? { nodes: whole('nodes', 0) } : {}),
    script: json('script', scriptText),
  } as LabSpec;
  return { spec, at: fields.has('at') ? whole('at', 0) : null };
}
