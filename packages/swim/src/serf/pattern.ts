/**
 * The regular expressions of tag filters. Serf uses Go's `regexp`, so these are RE2's: a match anywhere in the string counts, and
 * matching always takes linear time. That matters because the expressions come from peers, and a peer could make a backtracking
 * matcher hang.
 */
import { RE2JS } from 're2js';

export type Pattern =
  | { readonly matches: (text: string) => boolean; readonly refusal: null }
  | { readonly matches: null; readonly refusal: string };

export const patternLengthMax = 512;
// RE2 compiles x{100} to a hundred copies of x, and nested groups multiply: 500 characters could compile to a million steps.
const sizeMax = 4000;

export function compilePattern(pattern: string): Pattern {
  if (pattern.length > patternLengthMax) return refused(`it is longer than ${patternLengthMax} characters`);
  if (sizeOf(pattern) > sizeMax) return refused('it repeats too much');
  try {
    const compiled = RE2JS.compile(pattern);
    return { matches: (text) => compiled.matcher(text).find(), refusal: null };
  } catch (error) {
    // Any error of the library refuses the pattern: a peer's input must not stop this member.
    const message = error instanceof Error ? error.message : 'it cannot be compiled';
    return refused(message.replace(/^error parsing regexp: /, ''));
  }
}

const refused = (refusal: string): Pattern => ({ matches: null, refusal });

/** An upper bound for the compiled size. It assumes that each repeated group contains all the others. */
function sizeOf(pattern: string): number {
  let [sum, product] = [pattern.length, 1];
  for (const [, before, low = '', high = ''] of pattern.matchAll(/(.)\{(\d+)(?:,(\d*))?\}/gsu)) {
    const times = Math.max(Number(low), Number(high), 1);
    if (before === ')') product *= times;
    else sum += times;
  }
  return sum * product;
}
