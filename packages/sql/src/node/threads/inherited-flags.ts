/**
 * The Node options that the database's threads and processes inherit from the host. The host's preloads (`--require`, `--import`) would
 * start its telemetry or open its ports a second time, and options such as `--input-type` or `--inspect` would break the start. So only
 * options for module resolution, warnings and permissions are passed on.
 */
const preloads = /^(?:-r|--require|--import|--loader|--experimental-loader)$/;
const withValue = /^(?:-C|--conditions|--disable-warning|--allow-fs-read|--allow-fs-write)$/;
const switches =
  /^--(?:preserve-symlinks|no-warnings|no-deprecation|enable-source-maps|permission|allow-[a-z-]+|(?:no-)?experimental-(?:permission|strip-types|transform-types|require-module))$/;
/** Preloads without which modules do not load: TypeScript loaders and Yarn Plug'n'Play. */
const moduleLoader = /(?:^|[\\/@"])(?:tsx|ts-node|swc-node|jiti|esbuild-register)(?:[\\/@"]|$)|\.pnp\./;

function inherited(flags: readonly string[], isTypeScript: boolean): string[] {
  return flags.flatMap((flag, i) => {
    const [name = ''] = flag.split('=', 1);
    if (switches.test(name) && !withValue.test(name)) return [flag];
    const parts = name === flag ? flags.slice(i, i + 2) : [flag];
    const value = name === flag ? (parts[1] ?? '') : flag.slice(name.length + 1);
    const isNeeded =
      withValue.test(name) || (preloads.test(name) && (isTypeScript || moduleLoader.test(value)));
    return isNeeded ? parts : [];
  });
}

/** The `execArgv` and `env` for a thread or process that runs this program. A TypeScript program keeps all preloads. */
export function inheritedOptions(
  program: URL,
  host: Pick<NodeJS.Process, 'execArgv' | 'env'> = process,
): { readonly execArgv: string[]; readonly env: NodeJS.ProcessEnv } {
  const isTypeScript = /\.[cm]?ts$/.test(program.pathname);
  const nodeOptions = host.env['NODE_OPTIONS']?.match(/(?:[^\s"]|"(?:\\.|[^"\\])*")+/g) ?? [];
  return {
    execArgv: inherited(host.execArgv, isTypeScript),
    env: { ...host.env, NODE_OPTIONS: inherited(nodeOptions, isTypeScript).join(' ') },
  };
}
