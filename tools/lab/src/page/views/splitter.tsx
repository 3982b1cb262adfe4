/** The handle between two panels. It sets a CSS variable of its parent to the `flex` of the panel before it. */
import type { JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';

interface SplitterProps {
  readonly label: string;
  readonly variable: `--${string}`;
  /** Of the handle itself: a vertical one changes widths. */
  readonly orientation: 'vertical' | 'horizontal';
}

const [percentMin, percentMax] = [15, 85];
const percentByKey: Readonly<Record<string, number>> = {
  ArrowLeft: -3,
  ArrowUp: -3,
  ArrowRight: 3,
  ArrowDown: 3,
};

export function Splitter({ label, variable, orientation }: SplitterProps): JSX.Element {
  const handle = useRef<HTMLDivElement>(null);
  const [percent, setPercent] = useState(50);
  const [axis, size] = orientation === 'vertical' ? (['x', 'width'] as const) : (['y', 'height'] as const);
  const parent = (): HTMLElement => handle.current?.parentElement as HTMLElement;
  const percentAt = (position: number): number => {
    const panel = (handle.current?.previousElementSibling ?? parent()).getBoundingClientRect();
    return (100 * (position - panel[axis])) / parent().getBoundingClientRect()[size];
  };
  const measure = (): number => percentAt(handle.current?.getBoundingClientRect()[axis] ?? 0);
  /** @param to null restores the default. */
  const resize = (to: number | null): void => {
    parent().style.setProperty(
      variable,
      to === null ? null : `0 1 ${Math.min(percentMax, Math.max(percentMin, to))}%`,
    );
    setPercent(measure());
  };
  useLayoutEffect(() => setPercent(measure()), []);
  return (
    <div
      ref={handle}
      class="splitter"
      role="separator"
      tabIndex={0}
      title="Drag to resize, or double-click to reset"
      aria-label={label}
      aria-orientation={orientation}
      aria-valuenow={Math.round(percent)}
      onPointerDown={(event) => {
        // The arrow keys keep stepping after a drag, and no text is selected.
        event.preventDefault();
        event.currentTarget.setPointerCapture(event.pointerId);
      }}
      onPointerMove={(event) => {
        if (event.currentTarget.hasPointerCapture(event.pointerId)) resize(percentAt(event[axis]));
      }}
      onDblClick={() => resize(null)}
      onKeyDown={(event) => {
        const change = percentByKey[event.key];
        if (change === undefined) return;
        event.preventDefault();
        event.stopPropagation();
        resize(measure() + change);
      }}
    />
  );
}
