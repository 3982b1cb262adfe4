/** Text with a NUL character. Worker threads load this file, so it imports nothing. */

/** The driver would bind such a string only up to its first NUL, so it is bound as bytes, within {@link textCast}. */
export const hasNul = (value: unknown): value is string => typeof value === 'string' && value.includes('\0');

/** The sign removes the affinity of the cast, because a parameter has none. */
export const textCast = (parameter: string): string => `(+CAST(${parameter} AS TEXT))`;

/** SQLite names a column after its expression. This restores the parameters in such a name. */
export const withoutTextCasts = (name: string): string =>
  name.replaceAll(/\(\+CAST\((\?\d*) AS TEXT\)\)/g, '$1');
