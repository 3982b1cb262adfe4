/**
 * How wide a text is, without a browser. The drawings use Arial or one of the fonts with the same widths (Helvetica,
 * Liberation Sans, Arimo), which nearly every machine has.
 */

/** In thousandths of the font size, for the characters from space to `~`. */
const widths = [
  278, 278, 355, 556, 556, 889, 667, 191, 333, 333, 389, 584, 278, 333, 278, 278, 556, 556, 556, 556, 556,
  556, 556, 556, 556, 556, 278, 278, 584, 584, 584, 556, 1015, 667, 667, 722, 722, 667, 611, 778, 722, 278,
  500, 667, 556, 833, 722, 778, 667, 778, 722, 667, 611, 722, 667, 944, 667, 667, 611, 278, 278, 278, 469,
  556, 333, 556, 556, 500, 556, 556, 278, 556, 556, 222, 222, 500, 222, 833, 556, 556, 556, 556, 333, 500,
  278, 556, 500, 722, 500, 500, 500, 334, 260, 334, 584,
];
const otherWidth = 800;
const boldFactor = 1.07;

export function textWidth(text: string, size: number, isBold = false): number {
  let sum = 0;
  for (const letter of text) sum += widths[(letter.codePointAt(0) ?? 0) - 32] ?? otherWidth;
  return (sum / 1000) * size * (isBold ? boldFactor : 1);
}

/** Breaks a text into lines. A single word that is wider than a line stays whole. */
export function wrapText(text: string, size: number, widthMax: number): string[] {
  const lines: string[] = [];
  for (const word of text.split(/\s+/).filter((found) => found !== '')) {
    const longer = `${lines.at(-1) ?? ''} ${word}`;
    if (lines.length > 0 && textWidth(longer, size) <= widthMax) lines[lines.length - 1] = longer;
    else lines.push(word);
  }
  return lines;
}
