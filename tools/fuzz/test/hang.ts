// A decoder that hangs on its third input.
import { runFuzz } from '../src/run-fuzz.ts';

let inputs = 0;
const hanging = {
  name: 'hanging',
  make: () => ({
    feed: () => {
      inputs++;
      if (inputs === 3) for (;;) Math.imul(inputs, inputs);
      return 'taken' as const;
    },
  }),
};
await runFuzz([hanging], { inputs: 10, seed: 7, inputMsMax: 200 });
