/** The environment variable whose value is added to the seeds of all seeded tests. */
export const seedShiftVariable = 'TEST_SEED_SHIFT';

/** The vitest tag of a test that compares with recorded output, or replays one specific seed. */
export const fixedSeedsTag = 'fixed-seeds';

const shiftMax = 0x7fff_ffff;

/** @throws RangeError for an invalid value, which would otherwise test the usual seeds unnoticed. */
export function parseSeedShift(value = ''): number {
  if (/^\d*$/.test(value) && Number(value) <= shiftMax) return Number(value);
  throw new RangeError(`${seedShiftVariable} must be an integer from 0 to ${shiftMax}, but is "${value}".`);
}

/** Reports a failed test, with the shell command that repeats it. */
export function repeatLines(shift: number, file: string, test: string, error: string): string {
  const pattern = test
    .replaceAll(/[$()*+.?[\\\]^{|}]/g, String.raw`\$&`)
    .replaceAll(/['\n]/g, String.raw`\W`);
  return (
    `\nTEST FAILED: ${file} > ${test}: ${error.split('\n', 1).join('').slice(0, 300)}\n` +
    `  repeat: ${seedShiftVariable}=${shift} pnpm test --no-check ${file} -t '${pattern}'\n`
  );
}
