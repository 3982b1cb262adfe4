/** The configuration of a member of a datacenter: its two pools, and how they are joined. */
import { parseConfig } from '@cluster/core';
import { withoutUndefined } from '@cluster/core/support';
import * as z from 'zod';
import type { SwimConfigInput } from '../generated/options.ts';
import { ms } from '../settings.ts';
import { datacenterTag, wanName, wanTag } from './flood-join.ts';

const shape = z.strictObject({
  name: z
    .string()
    .regex(/^[A-Za-z0-9_-]{1,63}$/, 'must be 1 to 63 letters, digits, dashes or underscores')
    .describe('Name of this member in its datacenter; in the WAN pool it is name.datacenter.'),
  datacenter: z
    .string()
    .regex(/^[A-Za-z0-9_-]{1,63}$/, 'must be 1 to 63 letters, digits, dashes or underscores')
    .describe('Name of its datacenter.'),
  floodPeriodMs: ms(10, 3_600_000, 10_000).describe(
    'Interval at which LAN members that are missing from the WAN pool are joined to it.',
  ),
});

type Pool = Omit<SwimConfigInput, 'name'>;

/** A datacenter's settings, as the application passes them. */
export type DatacenterConfigInput = z.input<typeof shape> & {
  /** The LAN pool. */
  readonly lan?: Pool | undefined;
  /** The WAN pool; `preset` is `wan` if not given. */
  readonly wan?: Pool | undefined;
};

/** The settings of a datacenter, with every default filled in. */
export interface DatacenterConfig extends z.output<typeof shape> {
  readonly lan: SwimConfigInput;
  readonly wan: SwimConfigInput;
}

/** @throws ClusterError `SWIM_DATACENTER_CONFIG_INVALID`; the pools' settings are validated when they start. */
export function parseDatacenterConfig({
  lan = {},
  wan = {},
  ...own
}: DatacenterConfigInput): DatacenterConfig {
  const config = parseConfig(shape, own, 'SWIM_DATACENTER_CONFIG_INVALID');
  const { name, datacenter } = config;
  return {
    ...config,
    // Different labels keep pools apart when a wrong address is given.
    lan: {
      label: `lan.${datacenter}`,
      ...withoutUndefined(lan),
      name,
      tags: { ...lan.tags, [datacenterTag]: datacenter },
    },
    wan: {
      preset: 'wan',
      label: 'wan',
      ...withoutUndefined(wan),
      name: wanName(name, datacenter),
      tags: { ...wan.tags, [datacenterTag]: datacenter },
    },
  };
}

/** The LAN pool's configuration, with a tag for this member's address in the WAN pool. */
export const withWanAddress = (lan: SwimConfigInput, address: string): SwimConfigInput => ({
  ...lan,
  tags: { ...lan.tags, [wanTag]: address },
});
