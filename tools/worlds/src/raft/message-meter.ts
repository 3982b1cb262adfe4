/**
 * Limits how many messages one replica sends to another: a few for each heartbeat and each write. This finds replicas that
 * immediately resend the same message after every rejection. They exceed the limit within a second, although the group looks
 * healthy.
 */
import type { World } from '@cluster/sim';
import type { RaftChannel } from '@cluster/raft';

const windowMs = 250;
/**
 * Correct replicas send at most a hundred messages, and a few hundred to a replica that gets a whole log in small batches over a
 * link that reorders: batches that arrive too early are rejected, and sent again.
 */
const messagesMax = 1000;

interface Sent {
  window: number;
  messages: number;
}

/** Returns a channel that counts the messages that a node sends over it. */
export function metered(world: World, node: string, channel: RaftChannel): RaftChannel {
  const sentTo = new Map<string, Sent>();
  const count = (to: string): void => {
    const window = Math.floor(world.nowMs / windowMs);
    let sent = sentTo.get(to);
    if (sent === undefined) sentTo.set(to, (sent = { window, messages: 0 }));
    if (sent.window !== window) {
      sent.window = window;
      sent.messages = 0;
    }
    if (++sent.messages <= messagesMax) return;
    world.fail('messages are few', `${node} sends more than ${messagesMax} to ${to} within ${windowMs} ms`);
  };
  return {
    onMessage: (receive) => channel.onMessage(receive),
    send: (to, bytes) => {
      count(to);
      channel.send(to, bytes);
    },
  };
}
