/** A failing run beside the nearest passing one, from the first step in which they differ. */
import { computed } from '@preact/signals';
import type { JSX } from 'preact';
import { differencesOf } from '../run/difference.ts';
import type { OpenRun } from '../run/open-run.ts';
import { changesOf, milliseconds } from '../run/labels.ts';
import { titleOf } from '../run/titles.ts';
import { beside, index, run, seek, show } from '../state.ts';

const pairs = computed(() => {
  if (beside.value === null) return [];
  const { broken, passing } = beside.value;
  return differencesOf(broken.log, passing.log, broken.log.broke?.nodes ?? []);
});

export function Beside(): JSX.Element | null {
  if (beside.value === null) return null;
  const { broken, passing } = beside.value;
  // The same bug may show itself elsewhere, a little later.
  const end = passing.log.broke;
  return (
    <section class="panel beside" aria-label="Comparison with a passing run">
      <header>
        <h2>Failed</h2>
        <h2 title={passing.title}>
          {end === undefined ? 'Passed' : `Failed later, at ${milliseconds(end.t)}`}
        </h2>
        <button aria-label="Close" onClick={() => (beside.value = null)}>
          ×
        </button>
      </header>
      <div>
        {pairs.value.map(([left, right]) => (
          <p key={`${left} ${right}`} class={left !== -1 && right !== -1 ? 'same' : ''}>
            <Side of={broken} at={left} />
            <Side of={passing} at={right} />
          </p>
        ))}
      </div>
    </section>
  );
}

function Side({ of, at }: { readonly of: OpenRun; readonly at: number }): JSX.Element {
  const step = of.log.steps[at];
  if (step === undefined) return <span />;
  const isCurrent = run.value === of && index.value === at;
  const goThere = (): void => {
    if (run.value !== of) show(of);
    seek(at);
  };
  return (
    <button class={`link${isCurrent ? ' current' : ''}`} onClick={goThere}>
      <small>{milliseconds(of.log.timeAt(at))}</small> <b>{step.node}</b> {titleOf(of.log, at)}
      <em>{changesOf(step).join(', ')}</em>
    </button>
  );
}
