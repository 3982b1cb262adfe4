/* oxlint-disable no-control-regex -- the colours of picocolors */
const colour = /\u001b\[(\d+)m/;
const colours = /(\u001b\[\d+m)/;
/* oxlint-enable no-control-regex */
const continued = ' '.repeat(11);

/** Breaks a line that is too long for the terminal. Its colours go on behind the break; they take no room. */
export function wrap(line: string, columns: number): string[] {
  // Less than that is no terminal for this.
  const width = Math.max(columns, 2 * continued.length);
  const lines: string[] = [];
  let [text, room] = ['', width];
  let open: string[] = [];
  for (const part of line.split(colours)) {
    const code = colour.exec(part)?.[1];
    if (code !== undefined) {
      text += part;
      // Codes from 22 on to 29, and 39, end what others have begun.
      open = Number(code) < 20 || (Number(code) >= 30 && code !== '39') ? [...open, part] : [];
      continue;
    }
    let rest = part;
    while (rest.length > room) {
      const cut = breakBefore(rest, room);
      lines.push(`${text}${rest.slice(0, cut)}${open.length > 0 ? '\u001b[0m' : ''}`);
      rest = rest.slice(cut).trimStart();
      [text, room] = [continued + open.join(''), width - continued.length];
    }
    text += rest;
    room -= rest.length;
  }
  return [...lines, text];
}

/** Between two words where there is one not far back. */
function breakBefore(text: string, room: number): number {
  const space = text.lastIndexOf(' ', room);
  return space > room / 2 ? space : room;
}
