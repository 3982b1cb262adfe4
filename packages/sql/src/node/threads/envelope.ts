/** We share the channel of a thread or process with others: under `--watch`, Node itself posts on it. So our messages have an envelope. */

export const enveloped = (message: unknown): object => ({ '@cluster/sql': message });

/** A listener that ignores the messages of others. */
export const onEnveloped =
  (take: (message: never) => void) =>
  (envelope: unknown): void => {
    const message = (envelope as Partial<Record<string, unknown>> | null)?.['@cluster/sql'];
    if (message !== undefined) take(message as never);
  };
