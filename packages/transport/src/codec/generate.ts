/**
 * Makes code for objects with known fields. V8 reads and writes a field several times as fast when the code names it.
 */

/** The name of a field in code. Whatever it holds, it stays a text. */
export const quoted = (field: string): string => JSON.stringify(field);

/**
 * @param source an expression, which can use the names in `scope`.
 * @returns its value. Null: this process allows no code from text, as under a Content Security Policy.
 */
export function generate<T>(source: string, scope: Readonly<Record<string, unknown>> = {}): T | null {
  try {
    // oxlint-disable-next-line typescript/no-implied-eval -- of the caller's schema, only quoted names get here
    return new Function(...Object.keys(scope), `return ${source}`)(...Object.values(scope)) as T;
  } catch (error) {
    if (error instanceof EvalError) return null;
    throw error;
  }
}
