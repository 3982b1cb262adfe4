/** Replaces `node:crypto`: entropy comes from the seed. */
import { fillRandomly } from './ambient.ts';

export * from 'node:crypto';
export { fillRandomly as getRandomValues, fillRandomly as randomFillSync };

export const randomBytes = (length: number): Buffer => fillRandomly(Buffer.alloc(length));

export const randomUUID = (): string =>
  randomBytes(16)
    .toString('hex')
    .replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
