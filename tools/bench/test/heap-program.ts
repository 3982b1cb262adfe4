/** Prints how many bytes of V8's heap a transport retains. */
import { getHeapSpaceStatistics } from 'node:v8';

/** Excludes the young generation. */
function longLivedBytes(): number {
  globalThis.gc?.();
  globalThis.gc?.();
  const spaces = getHeapSpaceStatistics().filter(({ space_name }) => !/^new|^read_only/.test(space_name));
  return spaces.reduce((bytes, { space_used_size }) => bytes + space_used_size, 0);
}

const before = longLivedBytes();
const { startTransport } = await import('@cluster/transport/node');
const tls = { ca: '', cert: '', key: '' };
const options = { nodeId: 'n1', clusterName: 'c', bind: null, tls };
// It checks the settings, and refuses the certificate.
const refusal: unknown = await startTransport(options, { directory: { lookup: () => undefined } }).catch(
  (error: unknown) => error,
);
const { code } = refusal as { readonly code: string };
process.stdout.write(`${code} ${longLivedBytes() - before}`);
