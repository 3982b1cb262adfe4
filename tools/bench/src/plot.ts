/** The rates of a benchmark as a picture: for each case, a bar for ours, for the baseline and for each peer. */
import { type BenchResult, type BenchRow, figure } from './result.ts';
import { svg, text } from './svg.ts';

const width = 760;
const bar = { left: 150, widthMax: 500, height: 14, step: 18 };
const colors = { ours: '#d50000', limit: '#555555', peer: '#0072b2' };

/** Null if no rate has anything to compare with. */
export function plotBench({ name, rows, limitName = 'baseline' }: BenchResult): string | null {
  const compared = rows.filter(
    ({ higherIsBetter, limit, peers }) => higherIsBetter && (limit !== null || Object.keys(peers).length > 0),
  );
  if (compared.length === 0) return null;
  const parts = [
    text(16, 26, `bench ${name}: medians, longer is better`, 'font-size="16" font-weight="bold"'),
  ];
  let y = 36;
  for (const row of compared) {
    const bars = barsOf(row, limitName);
    const most = Math.max(...bars.map(({ value }) => value)) || 1;
    parts.push(text(16, y + 20, `${row.case} (${row.unit})`, 'font-weight="bold"'));
    y += 28;
    for (const { label, value, color } of bars) {
      const length = (value / most) * bar.widthMax;
      parts.push(
        text(bar.left - 8, y + 11, label, 'text-anchor="end"'),
        `<rect x="${bar.left}" y="${y}" width="${length.toFixed(1)}" height="${bar.height}" fill="${color}"/>`,
        text(bar.left + length + 6, y + 11, figure(value)),
      );
      y += bar.step;
    }
  }
  return svg(width, y + 12, parts);
}

const barsOf = ({ ours, limit, peers }: BenchRow, limitName: string) => [
  { label: 'ours', value: ours, color: colors.ours },
  ...(limit === null ? [] : [{ label: limitName, value: limit, color: colors.limit }]),
  ...Object.entries(peers).map(([label, value]) => ({ label, value, color: colors.peer })),
];
