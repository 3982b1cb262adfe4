/** Goes with its last caller. */
export const withStandardNames = (settings: Readonly<Record<string, unknown>>): { quiesce?: unknown } =>
  settings;
