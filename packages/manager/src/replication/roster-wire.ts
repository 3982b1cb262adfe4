/**
 * The request that forwards a Raft configuration change to the leader, and its response. Both are JSON, since they are
 * rare.
 */
import { ClusterError, decodeJson, encodeJson, failureOf, failureSchema } from '@cluster/core';
import * as z from 'zod';
import type { MessengerComponent } from '../messaging/ports.ts';
import type { RosterCall, RosterChange } from './ports.ts';
import { controlTypeIds } from '../messaging/messages.ts';

const accepted = { expected: 'change of the roster, nor an answer to one', bytesMax: 32_768 };

/** The log whose members change: that of the data, or that of the coordinator, whose voters are the roster. */
const logSchema = z.enum(['data', 'coordinator']);

const changeSchema = z.strictObject({
  nodeId: z.string().regex(/^[A-Za-z0-9._-]{1,128}$/),
  /** `staged`: gets the log, and a vote once it has nearly caught up. */
  becomes: z.enum(['staged', 'learner', 'removed']),
  /** The roster that is to be changed; null: the current one. */
  epoch: z.number().int().min(0).nullable(),
}) satisfies z.ZodType<RosterChange>;

const requestSchema = z.strictObject({ log: logSchema, change: changeSchema });

const answerSchema = z.strictObject({ failure: failureSchema.nullable() });

export type RosterRequest = z.output<typeof requestSchema>;

export const encodeRosterRequest = (request: RosterRequest): Uint8Array => encodeJson(request);

/** @throws ClusterError `MANAGER_MESSAGE_REFUSED` */
export const decodeRosterRequest = (bytes: Uint8Array): RosterRequest =>
  decodeJson(requestSchema, bytes, accepted);

/** @param failure null: the change is agreed on. */
export const encodeRosterAnswer = (failure: ClusterError | null): Uint8Array =>
  encodeJson({ failure: failure === null ? null : failureOf(failure) });

/** @throws ClusterError why the leader refuses the change, or `MANAGER_MESSAGE_REFUSED`. */
export function decodeRosterAnswer(bytes: Uint8Array): void {
  const { failure } = decodeJson(answerSchema, bytes, accepted);
  if (failure !== null) throw new ClusterError(failure);
}

/** Sends changes of the members of a log to a node. Rejects with the reason when that refuses. */
export const forwardRosterChange =
  (messenger: Pick<MessengerComponent, 'request'>, log: RosterRequest['log']) =>
  async (to: string, change: RosterChange, call: RosterCall): Promise<void> => {
    const bytes = encodeRosterRequest({ log, change });
    decodeRosterAnswer(
      await messenger.request(to, controlTypeIds.roster, bytes, { ...call, failFast: true }),
    );
  };
