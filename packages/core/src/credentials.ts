/** Keeps the credentials in a URL out of log output, metrics, errors and traces. A peer's name may be a URL with basic authentication. */
import type { Logger, MetricOptions, Metrics } from './ports.ts';

/** The second form has a password with an unescaped `/`, `?` or `#`. Such a URL is invalid, and an error quotes it. */
const inUrl = /(?<=:\/\/)(?:[^/?#]*|[^/?#:[]*:(?!\d*[/?#]).*)@/gs;
/** `user:password@host:port`. */
const inAddress = /^[^/?#:]*:[^/?#]*@(?=[^@/]+:\d+(?:\/|$))/;
/** A query parameter such as `token` or `api_key`. The others stay, since they may tell endpoints apart. */
const inQuery = /([?&][\w-]*(?:token|key|secret|password|auth|sig|signature)=)[^&#\s]+/gi;

/** Replaces the user, password and tokens of a URL by `***`. The user alone may be an API key. Any other string is returned unchanged. */
export function withoutCredentials(name: string): string {
  // Errors quote invalid input, which may have any type.
  if (typeof name !== 'string') return name;
  const withoutUser = name.includes('@') ? name.replace(inUrl, '***@').replace(inAddress, '***@') : name;
  return name.includes('://') ? withoutUser.replace(inQuery, '$1***') : withoutUser;
}

const inValues = <T extends object>(values: T): T =>
  Object.fromEntries(
    Object.entries(values).map(([key, value]: [string, unknown]) => [
      key,
      typeof value === 'string' ? withoutCredentials(value) : value,
    ]),
  ) as T;

/** Applies {@link withoutCredentials} to the fields of each line. */
export const loggerWithoutCredentials = (logger: Logger): Logger => ({
  log: (level, message, fields) => logger.log(level, message, fields && inValues(fields)),
});

/** Applies {@link withoutCredentials} to all labels. */
export function metricsWithoutCredentials(metrics: Metrics): Metrics {
  const safe = (options: MetricOptions): MetricOptions =>
    options.labels === undefined ? options : { ...options, labels: inValues(options.labels) };
  return {
    counter: (name, options) => metrics.counter(name, safe(options)),
    gauge: (name, options) => metrics.gauge(name, safe(options)),
    histogram: (name, options) => metrics.histogram(name, safe(options)),
    ...(metrics.remove && { remove: (name, labels) => metrics.remove?.(name, inValues(labels)) }),
  };
}
