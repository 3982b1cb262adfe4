/** Reads text files with a byte-order mark or in UTF-16, too, as PowerShell's `>` and Notepad write them. */
import { readFile } from 'node:fs/promises';

/** Reads a text file. @throws what node:fs throws, and as `decodeText`. */
export const readTextFile = async (path: string): Promise<string> => decodeText(await readFile(path));

/**
 * Reads a JSON file. Unlike PEM, JSON may contain any character, so an invalid encoding is an error.
 */
export const readJsonFile = async (path: string): Promise<unknown> =>
  JSON.parse(decodeText(await readFile(path), true));

/**
 * UTF-8 or UTF-16, detected by the byte order mark or by the zero bytes of ASCII. The mark is removed.
 * @param isStrict other encodings are refused. @throws Error naming the encoding.
 */
export function decodeText(bytes: Uint8Array, isStrict = false): string {
  const [first, second, third, fourth] = bytes;
  if ((first === 0xff && second === 0xfe && third === 0 && fourth === 0) || (first === 0 && second === 0))
    throw new Error('it is encoded as UTF-32: save it as UTF-8');
  const littleEndian = (first === 0xff && second === 0xfe) || (first !== 0 && second === 0);
  const bigEndian =
    (first === 0xfe && second === 0xff) || (first === 0 && second !== 0 && second !== undefined);
  const encoding = littleEndian ? 'utf-16le' : bigEndian ? 'utf-16be' : 'utf-8';
  try {
    // The decoder removes the byte-order mark.
    return new TextDecoder(encoding, { fatal: isStrict }).decode(bytes);
  } catch {
    throw new Error(
      `it is not valid ${encoding.toUpperCase()} and may be Windows-1252 (ANSI): save it as UTF-8`,
    );
  }
}
