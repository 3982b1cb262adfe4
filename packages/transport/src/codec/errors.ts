import { ClusterError } from '@cluster/core';
import type * as z from 'zod';

/** The first reason why a value does not match its schema. */
export function firstIssue(error: z.ZodError | undefined): string {
  const issue = error?.issues[0];
  if (issue === undefined) return 'it does not match its schema';
  return issue.path.length === 0 ? issue.message : `${issue.path.join('.')}: ${issue.message}`;
}

export const cannotEncode = (what: string, problem: string): ClusterError =>
  new ClusterError({
    code: 'TRANSPORT_CODEC_INVALID',
    fault: 'caller',
    message: `Cannot encode ${what}: ${problem}.`,
    advice: 'Pass a value that matches the schema, and convert class instances to plain data.',
  });

export const cannotDecode = (
  what: string,
  problem: string,
  retry: 'useless' | 'unsafe' = 'useless',
): ClusterError =>
  new ClusterError({
    code: 'TRANSPORT_CODEC_REFUSED',
    fault: 'peer',
    message: `Cannot decode ${what}: ${problem}.`,
    advice: 'Check that the sender uses a compatible schema.',
    retry,
    stateChanged: retry === 'unsafe',
  });
