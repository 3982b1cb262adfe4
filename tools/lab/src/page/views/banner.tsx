/** The violated invariant, and notices such as errors. */
import type { JSX } from 'preact';
import { dependOn } from '../depend-on.ts';
import { search, searchPassingRun, stopSearch } from '../passing-run.ts';
import { forkObstacle, growth, isOnSubject, notice, run, seekBreak } from '../state.ts';
import { isRingAsked } from './story.tsx';

export function Banner(): JSX.Element {
  dependOn(growth);
  const broke = run.value?.log.broke;
  return (
    <>
      {broke === undefined ? null : (
        <div class="banner bad violation" role="alert">
          <p>
            <b>Invariant violated: {broke.invariant}.</b> {broke.says}
          </p>
          {broke.subject === undefined ? null : (
            <button
              aria-pressed={isOnSubject.value}
              title="List only the steps that concern the subject of the invariant"
              onClick={() => (isOnSubject.value = !isOnSubject.value)}
            >
              Only {broke.subject.kind} {broke.subject.id}
            </button>
          )}
          <button class="primary" title="Go there (b)" onClick={seekBreak}>
            Show the step
          </button>
          <button
            disabled={forkObstacle.value !== null}
            title={
              forkObstacle.value ??
              'Search for the closest passing run, and show the message in which it differs'
            }
            onClick={() => (search.value === null ? void searchPassingRun() : stopSearch())}
          >
            {search.value === null ? 'Find the turning point' : `Stop: ${search.value} tried`}
          </button>
          <button onClick={() => (isRingAsked.value = !isRingAsked.value)}>
            {isRingAsked.value ? 'Show the cause' : 'Show the ring'}
          </button>
        </div>
      )}
      {notice.value === null ? null : (
        <div class={`banner${notice.value.isBad ? ' bad' : ''}`} role="status">
          <p>{notice.value.text}</p>
          <button aria-label="Close" onClick={() => (notice.value = null)}>
            ×
          </button>
        </div>
      )}
    </>
  );
}
