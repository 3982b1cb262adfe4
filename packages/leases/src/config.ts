/** Coordination settings: the control store's backend, and the TTL of node leases. */
import * as z from 'zod';

const pem = z.string().min(1);

/** Schema of the etcd connection settings. */
export const etcdConfigSchema = z
  .strictObject({
    endpoints: z
      .array(z.url({ protocol: /^https?$/ }))
      .min(1)
      .max(16)
      .readonly()
      .describe('etcd client URLs, such as `https://10.0.0.1:2379`.'),
    user: z.string().min(1).optional().describe('User name. Required if etcd authentication is enabled.'),
    password: z.string().min(1).optional().describe('Password of that user.'),
    tls: z
      .strictObject({
        ca: pem.optional().describe('CA certificate that signed the server certificates.'),
        cert: pem.optional().describe('Client certificate.'),
        key: pem.optional().describe('Private key of the client certificate.'),
      })
      .optional()
      .describe('PEM text, or paths of PEM files.'),
  })
  .refine(
    ({ user, password }) => (user === undefined) === (password === undefined),
    'user and password must be set together',
  );

/** etcd connection settings. */
export type EtcdConfig = z.output<typeof etcdConfigSchema>;

/** Schema of the coordination settings. `false` disables coordination. */
export const coordinationConfigSchema = z.union([
  z.literal(false),
  z.strictObject({
    leaseTtlMs: z
      .number()
      .min(200)
      .max(600_000)
      .default(4000)
      .describe(
        'TTL of a node lease: how long an unresponsive node keeps its sessions and locks. 300 suits a LAN.',
      )
      .meta({ unit: 'ms' }),
    nodeLeases: z
      .enum(['needed', 'always'])
      .default('needed')
      .describe(
        '`always`: every node holds a lease, so every node failure is reported as a failover, even if the node owned nothing.',
      ),
    etcd: etcdConfigSchema.optional().describe('Uses an etcd cluster (3.4 or newer) as the control store.'),
  }),
]);

/** Coordination settings with defaults applied. */
export type CoordinationConfig = Exclude<z.output<typeof coordinationConfigSchema>, false>;

/** Applies the defaults. Returns null if coordination is disabled on this node. */
export const coordinationSettings = (
  config: z.output<typeof coordinationConfigSchema> | undefined,
): CoordinationConfig | null => {
  const settings = coordinationConfigSchema.parse(config ?? {});
  return settings === false ? null : settings;
};
