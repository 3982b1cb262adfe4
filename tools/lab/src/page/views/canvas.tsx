/**
 * A canvas that fills its element, and is drawn again when a signal changes that it has used. Its colours come from the
 * style sheet.
 */
import { effect, signal } from '@preact/signals';
import type { JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { dependOn } from '../depend-on.ts';

export interface Surface {
  readonly pen: CanvasRenderingContext2D;
  readonly width: number;
  readonly height: number;
}

export interface CanvasProps {
  readonly label: string;
  readonly draw: (surface: Surface) => void;
  readonly onPick?: (x: number, y: number, surface: Surface) => void;
  readonly onPoint?: (x: number, y: number, surface: Surface) => string;
  readonly onWheel?: (event: WheelEvent, x: number, surface: Surface) => void;
  readonly onDrag?: (dx: number, surface: Surface) => void;
}

/** Increases when all colours have changed. */
export const themeChanges = signal(0);
const colours = new Map<string, string>();

/** Looks colours up again, because the theme has changed. */
export function forgetColours(): void {
  colours.clear();
  themeChanges.value++;
}

matchMedia('(prefers-color-scheme: dark)').addEventListener('change', forgetColours);

let probe: HTMLElement | null = null;

/** The current value of a colour variable of the style sheet, in a form that a canvas understands. */
export function colour(variable: string): string {
  const known = colours.get(variable);
  if (known !== undefined) return known;
  if (probe === null) {
    probe = document.createElement('i');
    probe.hidden = true;
    document.body.append(probe);
  }
  probe.style.color = `var(${variable})`;
  const found = getComputedStyle(probe).color;
  colours.set(variable, found);
  return found;
}

export function Canvas(props: CanvasProps): JSX.Element {
  const place = useRef<HTMLCanvasElement>(null);
  const latest = useRef(props);
  latest.current = props;
  const surface = useRef<Surface | null>(null);
  useEffect(() => {
    const canvas = place.current;
    const pen = canvas?.getContext('2d');
    if (!canvas || !pen) return undefined;
    const size = signal({ width: 0, height: 0 });
    const observer = new ResizeObserver(([entry]) => {
      if (entry !== undefined)
        size.value = { width: entry.contentRect.width, height: entry.contentRect.height };
    });
    observer.observe(canvas);
    const stop = effect(() => {
      dependOn(themeChanges);
      const { width, height } = size.value;
      if (width === 0 || height === 0) return;
      const ratio = devicePixelRatio;
      const [wide, high] = [Math.round(width * ratio), Math.round(height * ratio)];
      if (canvas.width !== wide) canvas.width = wide;
      if (canvas.height !== high) canvas.height = high;
      pen.setTransform(ratio, 0, 0, ratio, 0, 0);
      pen.clearRect(0, 0, width, height);
      surface.current = { pen, width, height };
      latest.current.draw(surface.current);
    });
    return () => {
      stop();
      observer.disconnect();
    };
  }, []);
  const at = (event: MouseEvent): readonly [number, number] => {
    const box = place.current?.getBoundingClientRect();
    return [event.clientX - (box?.left ?? 0), event.clientY - (box?.top ?? 0)];
  };
  const drag = useRef({ x: 0, isDown: false, hasMoved: false });
  return (
    <canvas
      ref={place}
      role="img"
      aria-label={props.label}
      onPointerDown={(event) => {
        drag.current = { x: event.clientX, isDown: true, hasMoved: false };
      }}
      onPointerMove={(event) => {
        const { current } = surface;
        if (current === null) return;
        const { x, isDown } = drag.current;
        const dx = event.clientX - x;
        if (isDown && props.onDrag && (drag.current.hasMoved || Math.abs(dx) > 3)) {
          drag.current = { x: event.clientX, isDown, hasMoved: true };
          props.onDrag(dx, current);
        } else if (props.onPoint) {
          const title = props.onPoint(...at(event), current);
          if (event.currentTarget.title !== title) event.currentTarget.title = title;
          event.currentTarget.style.cursor = title === '' ? 'default' : 'pointer';
        }
      }}
      onPointerUp={(event) => {
        const { current } = surface;
        const { hasMoved } = drag.current;
        drag.current.isDown = false;
        if (current !== null && !hasMoved) props.onPick?.(...at(event), current);
      }}
      onPointerLeave={() => {
        drag.current.isDown = false;
      }}
      onWheel={(event) => {
        const { current } = surface;
        if (current === null || !props.onWheel) return;
        event.preventDefault();
        props.onWheel(event, at(event)[0], current);
      }}
    />
  );
}
