import type { ReadonlySignal } from '@preact/signals';

/** Subscribes the running component, effect or computed signal to a signal whose value it does not use. */
export const dependOn = (signal: ReadonlySignal<unknown>): unknown => signal.value;
