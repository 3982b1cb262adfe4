/** The pattern of a period that cannot be stepped through. */
import { colour } from './canvas.tsx';

/** It divides the width of the diagram's tiles, so the lines continue from one to the next. */
const spacing = 5;

export function hatch(
  pen: CanvasRenderingContext2D,
  x: number,
  y: number,
  width: number,
  height: number,
): void {
  pen.save();
  pen.beginPath();
  pen.rect(x, y, width, height);
  pen.clip();
  pen.beginPath();
  for (let from = Math.floor((x - height) / spacing) * spacing; from < x + width; from += spacing) {
    pen.moveTo(from, y + height);
    pen.lineTo(from + height, y);
  }
  pen.strokeStyle = colour('--faint');
  pen.lineWidth = 1;
  pen.stroke();
  pen.restore();
}
