/**
 * Turns a failed etcd request into an error that quotes the server. A proxy, and etcd's own HTTP layer, respond with text instead of JSON.
 */
import type { ClusterError } from '@cluster/core';
import * as z from 'zod';
import { leasesError, leasesErrors } from '../errors.ts';

/** The gRPC status codes that the gateway passes on. */
export const grpc = {
  invalidArgument: 3,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  unauthenticated: 16,
};

const failureSchema = z.object({ code: z.number().default(0), message: z.string().default('') });
const quoteLengthMax = 300;

export const grpcCodeOf = (body: unknown): number => failureSchema.safeParse(body).data?.code ?? 0;

/** For a response that is not the expected one. */
export function responseError(status: number, body: unknown): ClusterError {
  const code = grpcCodeOf(body);
  const quote = quoteOf(status, body);
  // These are rejected before anything is applied. The caller may keep retrying, because an operator can correct the cause meanwhile.
  const isRefused =
    [grpc.resourceExhausted, grpc.permissionDenied, grpc.unauthenticated, grpc.invalidArgument].includes(
      code,
    ) ||
    (code === 0 && [400, 401, 403, 404].includes(status));
  return leasesError('MANAGER_RECORDS_UNAVAILABLE', `etcd returned HTTP ${status}: ${quote}.`, {
    retry: isRefused ? 'safe' : 'unsafe',
    advice: adviceFor(status, code, quote),
  });
}

/** For a request without a response. */
export const connectionError = (cause: ClusterError, retry = cause.retry): ClusterError =>
  leasesError('MANAGER_RECORDS_UNAVAILABLE', `etcd is unreachable: ${cause.message}`, {
    cause,
    advice: cause.advice,
    retry: retry === 'useless' ? 'unsafe' : retry,
  });

function quoteOf(status: number, body: unknown): string {
  // A successful response may contain records or a token.
  if (status === 200 && typeof body !== 'string') return 'JSON in an unexpected format';
  const text =
    typeof body === 'string'
      ? body
      : failureSchema.safeParse(body).data?.message || JSON.stringify(body ?? null);
  const line = text.slice(0, quoteLengthMax).replaceAll(/[\s\p{Cc}]+/gu, ' ');
  return line.trim().replace(/\.$/, '') || 'an empty body';
}

function adviceFor(status: number, code: number, quote: string): string {
  if (code === grpc.resourceExhausted)
    return 'If etcd is out of space, compact and defragment it, then run `etcdctl alarm disarm`. If it is rate-limiting requests, retry later.';
  if (quote.includes('CommonName'))
    return 'With authentication enabled, etcd requires a client certificate without a Common Name. Set `user` and `password` of `coordination.etcd` too.';
  if (code === grpc.permissionDenied)
    return 'Set `user` and `password` of `coordination.etcd`, and grant that user read and write access to the prefix `cluster/<clusterName>/`.';
  if (code === grpc.unauthenticated || /authentication failed|user name/.test(quote))
    return 'Check `user` and `password` of `coordination.etcd`.';
  return status >= 500
    ? leasesErrors.MANAGER_RECORDS_UNAVAILABLE.advice
    : 'Check `coordination.etcd`, and the log of the server that responded.';
}
