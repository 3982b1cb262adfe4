import type { ValueRule } from '@cluster/core/support';

/** The longest name. With it the key of a claim stays within the limits of every store. */
const nameLengthMax = 128;

/** UTF-8 replaces half of a surrogate pair by another character, so two names could become one. */
export const isWellFormed = (text: string): boolean => !/\p{Surrogate}/u.test(text);

/** The rule for the name of a lock or job. */
export const lockName: ValueRule = {
  accepts: (value) =>
    typeof value === 'string' && value !== '' && value.length <= nameLengthMax && isWellFormed(value),
  expected: `a well-formed string of 1 to ${nameLengthMax} characters`,
};
