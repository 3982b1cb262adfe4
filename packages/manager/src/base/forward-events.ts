/** Forwards the events of a service to a listener until the service stops. */
export function pump<T>(
  events: AsyncIterable<T>,
  onEvent: (event: T) => void,
  onError: (error: unknown) => void,
): void {
  void (async () => {
    try {
      for await (const event of events) onEvent(event);
    } catch (error) {
      onError(error);
    }
  })();
}
