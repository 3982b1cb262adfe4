/**
 * The initial value of a field that will hold fractions or totals above 2^31. V8 treats a field that starts at 0 as a small integer, and
 * deoptimises the send and receive paths when it first overflows, which halves throughput for a second or two.
 *
 * It is -0, which equals 0. Add 0 to such a field before you expose it.
 */
export const floatZero = -0;
