/** Limits the results in one Hrana response. A server holds all of them in memory, and a request may have any number of statements. */
import type { SqlSuccess } from '../../results.ts';
import { beginsWithControl } from '../sqlite/control-statements.ts';
import { bytesOf } from '../sqlite/rows.ts';
import { HttpError } from './http-error.ts';
import { SqliteError } from './sqlite-error.ts';

export const responseBytesMax = 256 * 1024 * 1024;
/** The memory of a value in a response, in addition to its data. */
const valueOverheadBytes = 64;
const limitText = `the limit of ${responseBytesMax / 2 ** 20} MiB`;

export class ResponseLimit {
  #leftBytes = responseBytesMax;

  get isReached(): boolean {
    return this.#leftBytes <= 0;
  }

  count({ columns, rows }: SqlSuccess): void {
    this.#leftBytes -= bytesOf(columns);
    for (const row of rows) this.#leftBytes -= bytesOf(row) + row.length * valueOverheadBytes;
  }

  /** Executes a statement and counts its result. @throws SqliteError instead if the limit is reached, unless the statement may end a transaction */
  async run(sql: string, execute: () => Promise<SqlSuccess>): Promise<SqlSuccess> {
    if (this.isReached && !beginsWithControl(sql))
      throw new SqliteError(
        'SQL_RESULT_TOO_LARGE',
        `the statement was not executed, because the earlier results of the request exceed ${limitText}`,
      );
    const result = await execute();
    this.count(result);
    return result;
  }
}

export const responseTooLarge = (): HttpError =>
  new HttpError(
    500,
    'RESPONSE_TOO_LARGE',
    `The request was executed, but its response exceeds ${limitText}.`,
  );

/** Escapes and error messages can make a response longer than the longest string. @throws HttpError */
export function jsonOf(response: object): string {
  try {
    return JSON.stringify(response);
  } catch (error) {
    throw error instanceof RangeError ? responseTooLarge() : error;
  }
}
