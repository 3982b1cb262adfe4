/**
 * The first value of a field that will hold fractions, or totals beyond 2^31. V8 takes a field that begins with 0 for one of small integers. At
 * its first other value, it compiles all code that sends and receives again, which halves the rate for a second or two.
 *
 * It is -0, which counts as 0. Add 0 to such a field before it is shown.
 */
export const floatZero = -0;
