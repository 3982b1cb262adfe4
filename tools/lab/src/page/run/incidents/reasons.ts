/** The reason of a failure: with its error code for the list, and in words for the headline. */
import type { Notable } from '@cluster/core/internal';
import { brief } from '../brief.ts';
import { spaced } from '../labels.ts';
import type { Cause } from './incident.ts';

export const reasonOf = ({ code, reason }: Notable): string =>
  brief(
    // The reason of a redacted error ends with its code.
    [code, reason?.endsWith(`: ${code}`) ? reason.slice(0, -`: ${code}`.length) : reason]
      .filter((part) => part !== undefined)
      .join(', '),
    300,
  );

/** `MANAGER_QUERY_TIMEOUT` reads as `query timeout`. */
const codeInWords = (code: string): string =>
  spaced(code.replace(/^(MANAGER|CORE)_(?=.*_)/, ''))
    .replace(/^net /, 'connection ')
    .replace(/^raft /, 'Raft ')
    .replaceAll(/\b(sql|swim|tls)\b/g, (name) => name.toUpperCase());

/** A code is a whole part of a reason. Within a sentence, such a name may be an environment variable or a node. */
const codes = /(?<=^|: |caused by )[A-Z]+(?:_[A-Z]+)+(?=$|[:,])/g;
const redactedParts = /(^|: )\(\d+ characters\)/g;

/** Empty if the failure has neither a reason nor a code. */
export function reasonInWords({ code = '', reason = '' }: Notable): string {
  const [, from, to] = /^(\S+) → (\S+)$/.exec(reason.replaceAll('.', '_')) ?? [];
  if (from !== undefined && to !== undefined)
    return `its state changed from ${spaced(from)} to ${spaced(to)}`;
  const text = reason.replaceAll(redactedParts, '').replaceAll(codes, codeInWords).replace(/\.$/, '');
  return brief(text || codeInWords(code), 300);
}

export const recordedCause = (index: number, what: string, failure: Notable): Cause => ({
  kind: 'recorded',
  index,
  text: `${what}: ${reasonOf(failure)}`,
  summary: [what, reasonInWords(failure)].filter(Boolean).join(': '),
});
