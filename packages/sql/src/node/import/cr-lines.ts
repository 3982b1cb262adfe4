/** Scripts whose lines end with CR alone. SQLite ends a comment only at LF, so it would skip the rest of such a script. */

const closers: Readonly<Record<string, string>> = { "'": "'", '"': '"', '`': '`', '[': ']' };

/** If the first line ending is a lone CR, turns each lone CR outside quotes into LF. A chunk must not end between CR and LF. */
export class CrLines {
  #isCr: boolean | null = null;
  /** What ends the open string or comment; empty outside one. */
  #closer = '';
  #previous = '';
  #isLineStart = true;

  convert(text: string): string {
    let [converted, copied] = ['', 0];
    for (let at = 0; at < text.length && this.#isCr !== false; at++) {
      const sign = text[at] as string;
      if (!this.#endsLine(sign)) continue;
      const isLoneCr = !/^\r*\n/.test(text.slice(at, at + 3));
      this.#isCr ??= isLoneCr;
      if (!isLoneCr) continue;
      converted += `${text.slice(copied, at)}\n`;
      copied = at + 1;
    }
    return converted + text.slice(copied);
  }

  #endsLine(sign: string): boolean {
    const [closer, pair] = [this.#closer, this.#previous + sign];
    const endsLine = (sign === '\r' || sign === '\n') && (closer === '' || closer === '\n');
    if (endsLine || closer === sign || closer === pair) this.#closer = '';
    else if (closer === '') {
      const isShellLine = this.#isLineStart && /^\s?#$|^\.[a-z]$/.test(pair);
      this.#closer = pair === '--' || isShellLine ? '\n' : pair === '/*' ? '*/' : (closers[sign] ?? '');
    }
    this.#previous = this.#closer === closer ? sign : '';
    this.#isLineStart = endsLine || (this.#isLineStart && ' \t.'.includes(sign));
    return endsLine || (sign === '\r' && closer === '*/' && this.#isCr === true);
  }
}
