/** The control message for the steps of a shard's recovery that 0.8 lacks. */
import { type ControlMessage, json } from '../messaging/control.ts';
import { controlMessages } from '../messaging/control-messages.ts';
import { extended } from '../messaging/extended-types.ts';
import { type ExtendedRecoveryStep, extendedRecoveryStepSchema } from '../messaging/recovery-schemas.ts';

type StepResult = ReturnType<typeof controlMessages.recoveryStep.response.decode>;

export const extendedRecoveryStep: ControlMessage<ExtendedRecoveryStep, StepResult, '0.9'> = {
  ...controlMessages.recoveryStep,
  id: extended(177),
  since: '0.9',
  request: json('recovery step', extendedRecoveryStepSchema),
};
