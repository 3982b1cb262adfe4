/** Replaces `node:crypto`: entropy comes from the seed. */
import { ambient, fillRandomly } from './ambient.ts';

export * from 'node:crypto';
export { fillRandomly as getRandomValues, fillRandomly as randomFillSync };

export const randomBytes = (length: number): Buffer => fillRandomly(Buffer.alloc(length));

export const randomInt = (limit: number): number => Math.floor(ambient.host().entropy.float() * limit);

export const randomUUID = (): string =>
  randomBytes(16)
    .toString('hex')
    .replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
