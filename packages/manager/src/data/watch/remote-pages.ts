/** Requests a page of row changes from another node. */
import type { Clock } from '@cluster/core';
import { managerError } from '../../base/errors.ts';
import { unwrap } from '../../network/messaging/control.ts';
import { controlMessages } from '../../network/messaging/control-messages.ts';
import { orThrow, tryControl } from '../../network/messaging/peer-support.ts';
import type { MessengerComponent } from '../../network/messaging/ports.ts';
import { joinParts } from '../../network/messaging/response-parts.ts';
import { Silence } from '../../network/messaging/silence.ts';
import type { ReadersOptions } from './readers.ts';
import { decodePage } from './wire.ts';

/** For a large page on a slow link. A frozen or partitioned node is noticed much sooner, by pings. */
const requestMsMax = 60_000;

export interface RemotePagesOptions {
  readonly clock: Clock;
  readonly messenger: Pick<MessengerComponent, 'ping' | 'request'>;
  /** How long a node may be unresponsive. */
  readonly attemptTimeoutMs: number;
  readonly onUnreachable: (nodeId: string, group: number | null) => void;
}

export function remotePages(options: RemotePagesOptions): ReadersOptions['request'] {
  const { attemptTimeoutMs, clock, messenger, onUnreachable } = options;
  const silence = new Silence(clock, messenger, attemptTimeoutMs);
  return async (to, { group, isForClient, tables }, from, abandoned) => {
    let hasResponded = false;
    const request = async (signal: AbortSignal): Promise<Uint8Array> => {
      const call = { timeoutMs: requestMsMax, failFast: true, signal };
      const body = { group, tables: tables && [...tables], from, isForClient };
      const reply = await tryControl(messenger, to, controlMessages.watch, body, call);
      hasResponded = reply.type !== 'failed';
      if (reply.type === 'unsupported')
        throw managerError('MANAGER_WATCH_UNSUPPORTED', `${to} runs a release without watch().`);
      return joinParts(unwrap(orThrow(reply)), async (rest) =>
        orThrow(await tryControl(messenger, to, controlMessages.watchPart, rest, call)),
      );
    };
    try {
      return decodePage(await silence.unlessSilent(to, abandoned, request));
    } catch (error) {
      if (!hasResponded && !abandoned.aborted) onUnreachable(to, group);
      throw error;
    }
  };
}
