/** Schemas of settings that are numbers, each with its range and its default. */
import * as z from 'zod';

export const decimal = (low: number, high: number, fallback: number): z.ZodDefault<z.ZodNumber> =>
  z.number().min(low).max(high).default(fallback);

export const whole = (low: number, high: number, fallback: number): z.ZodDefault<z.ZodInt> =>
  z.int().min(low).max(high).default(fallback);

export const ms: typeof decimal = (...range) => decimal(...range).meta({ unit: 'ms' });

export const bytes: typeof whole = (...range) => whole(...range).meta({ unit: 'bytes' });
