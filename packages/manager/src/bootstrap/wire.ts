/** The wire format of bootstrap requests. */
import { decodeJson, encodeJson } from '@cluster/core';
import * as z from 'zod';
import type { BootstrapRequest, BootstrapResponse } from './bootstrap-engine.ts';
import { decodeClaim, encodeClaim } from './log-claim.ts';

const nodeId = z.string().min(1).max(128);
const report = z.object({
  nodeId,
  claim: z.string().transform((text) => decodeClaim(text) ?? { type: 'opening' as const }),
  voters: z.array(nodeId).max(128),
  learners: z.array(nodeId).max(128),
  missing: z.array(nodeId).max(1024),
  term: z
    .number()
    .int()
    .min(0)
    .max(2 ** 48),
  hasLeader: z.boolean(),
  isDiscardable: z.boolean(),
  hasJoined: z.boolean(),
});
const request = z.object({ report, participants: z.array(nodeId).optional() });
const response = z.object({ report, isPromised: z.boolean(), gossip: z.string().max(300) });
const limits = { expected: 'bootstrap message', bytesMax: 1024 * 1024 };

/** `gossip`: the responder's gossip address, for a node that knows it only from `peers`. */
type AddressedResponse = BootstrapResponse & { readonly gossip: string };

export const encodeBootstrapMessage = (message: BootstrapRequest | AddressedResponse): Uint8Array =>
  encodeJson({ ...message, report: { ...message.report, claim: encodeClaim(message.report.claim) } });

export const decodeBootstrapRequest = (bytes: Uint8Array): BootstrapRequest =>
  decodeJson(request, bytes, limits);

export const decodeBootstrapResponse = (bytes: Uint8Array): AddressedResponse =>
  decodeJson(response, bytes, limits);
