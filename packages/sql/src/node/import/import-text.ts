/** Decodes a script for an import. */
import { ClusterError } from '@cluster/core';
import { invalidScript } from './import-parts.ts';

export type ImportInput = string | AsyncIterable<string | Uint8Array>;

const pieceLength = 256 * 1024;

/**
 * The text of a script in pieces, without a byte order mark. If its first line ends with CRLF, every CRLF becomes LF, also inside strings, as in
 * `sqlite3`. Otherwise a CRLF is data.
 * @throws ClusterError `SQL_ARGUMENT_INVALID` for anything but UTF-8 text.
 */
export async function* textOf(script: ImportInput): AsyncGenerator<string> {
  let isFirst = true;
  let isCrlf: boolean | null = null;
  let carried = '';
  for await (const piece of decoded(script)) {
    if (piece === '') continue;
    const text: string = isFirst ? piece.replace(/^\uFEFF/, '') : carried + piece;
    isFirst = false;
    const lineEnd = text.indexOf('\n');
    if (lineEnd !== -1) isCrlf ??= text[lineEnd - 1] === '\r';
    // The line feed may be in the next piece.
    carried = text.endsWith('\r') ? '\r' : '';
    const complete = text.slice(0, text.length - carried.length);
    yield isCrlf === true ? complete.replaceAll('\r\n', '\n') : complete;
  }
}

async function* decoded(script: ImportInput): AsyncGenerator<string> {
  const decoder = new TextDecoder('utf-8', { fatal: true });
  let line = 1;
  const decode = (bytes?: Uint8Array): string => {
    try {
      return decoder.decode(bytes, { stream: bytes !== undefined });
    } catch {
      // The piece may begin within a character.
      const text = new TextDecoder().decode(bytes).replace(/^\uFFFD+/, '');
      throw invalidScript(
        line + lineBreaks(text.slice(0, Math.max(0, text.indexOf('\uFFFD')))),
        'the text is not valid UTF-8.',
        'Convert the script, as with `iconv -f latin1 -t utf-8`, or import the database file.',
        'SQL_ARGUMENT_INVALID',
      );
    }
  };
  let isFirst = true;
  for await (const piece of typeof script === 'string' ? piecesOf(script) : script) {
    if (isFirst && isDatabase(piece)) throw notScript();
    isFirst = false;
    const text = typeof piece === 'string' ? piece : decode(piece);
    line += lineBreaks(text);
    yield text;
  }
  yield decode();
}

const lineBreaks = (text: string): number => text.split('\n').length - 1;

const isDatabase = (start: string | Uint8Array): boolean =>
  Buffer.from(start.slice(0, 15)).toString() === 'SQLite format 3';

function* piecesOf(text: string): Generator<string> {
  for (let at = 0; at < text.length; at += pieceLength) yield text.slice(at, at + pieceLength);
}

const notScript = (): ClusterError =>
  new ClusterError({
    code: 'SQL_ARGUMENT_INVALID',
    fault: 'caller',
    message: 'The input is a SQLite database file, not a SQL script.',
    advice: 'Pass its path to `cluster import`, or `dumpSqlite(path)` to importSql().',
  });
