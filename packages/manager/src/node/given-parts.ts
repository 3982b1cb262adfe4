/** Validates the objects that an application passes to the manager, before anything is opened. */
import { CallChecks, isLogger, rules } from '@cluster/core/support';

const stateMachine = rules.supplied('restore', 'apply');
const parts = {
  arguments: {
    database: rules.supplied('classify', 'read', 'encodeWrite', 'decodeResult'),
    'database.stateMachine': stateMachine,
    stateMachine,
    replicas: rules.supplied('replicasOf'),
    logger: {
      accepts: isLogger,
      expected: 'an object with log(), or with debug(), info(), warn() and error()',
    },
    metrics: rules.supplied('counter', 'gauge', 'histogram', 'prometheus'),
  },
  options: {},
};
const calls = {
  create: new CallChecks('MANAGER_CONFIG_INVALID', parts),
  connect: new CallChecks('MANAGER_ARGUMENT_INVALID', parts),
};

type Part = 'database' | 'stateMachine' | 'replicas' | 'logger' | 'metrics';

/** @throws ClusterError that names the object that does not implement its interface. Objects that were not given are optional. */
export function checkParts(
  call: keyof typeof calls,
  { database, ...others }: Readonly<Partial<Record<Part, unknown>>>,
): void {
  const own = (database as { readonly stateMachine?: unknown } | null | undefined)?.stateMachine ?? null;
  const given = database === undefined ? others : { database, 'database.stateMachine': own, ...others };
  calls[call].check(call, Object.fromEntries(Object.entries(given).filter(([, part]) => part !== undefined)));
}
