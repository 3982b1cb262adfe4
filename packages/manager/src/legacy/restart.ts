/** @packageDocumentation Rolling restart on callback ports, for the simulator. The options may use the names of 0.2. */
import { withCurrentNames, type WithOldNames } from './renamed.ts';
import * as agent from '../operations/restart/agent.ts';
import * as restart from '../operations/restart/rolling-restart.ts';

export type { RestartProgress } from '../base/types.ts';
export type { RestartAgentOptions, RestartGroup } from '../operations/restart/agent.ts';
export type { GroupReport, NodeReport } from '../network/messaging/control-schemas.ts';
export type { RollingRestartParts, RollingRestartPlan } from '../operations/restart/rolling-restart.ts';

/** Performs this node's part of the rolling restart that the control store records. */
export class RestartAgent extends agent.RestartAgent {
  constructor(options: agent.RestartAgentOptions | WithOldNames<agent.RestartAgentOptions>) {
    super(withCurrentNames<agent.RestartAgentOptions>(options));
  }
}

/** Restarts all nodes, one at a time. */
export class RollingRestart extends restart.RollingRestart {
  constructor(
    parts: restart.RollingRestartParts | WithOldNames<restart.RollingRestartParts>,
    plan: restart.RollingRestartPlan,
  ) {
    super(withCurrentNames<restart.RollingRestartParts>(parts), plan);
  }
}
