/** The top of the page: the violated invariant with its faults and deciding steps, and notices such as errors. */
import type { StoryLine } from '@cluster/lab';
import type { JSX } from 'preact';
import { search, searchPassingRun, stopSearch } from '../passing-run.ts';
import { milliseconds } from '../run/labels.ts';
import { growth, isOnSubject, notice, run, seek, seekBreak, step } from '../state.ts';
import { story } from '../story.ts';

function Lines({
  title,
  lines = [],
}: {
  title: string;
  lines: readonly StoryLine[] | undefined;
}): JSX.Element | null {
  const log = run.value?.log;
  if (log === undefined || lines.length === 0) return null;
  return (
    <section>
      <h2>
        {title} ({lines.length})
      </h2>
      <ol aria-label={title}>
        {lines.map(({ seq, text }) => (
          <li key={seq}>
            <button
              class="link"
              aria-current={step.value?.seq === seq}
              onClick={() => seek(log.indexOf(seq))}
            >
              <time>{milliseconds(log.timeAt(log.indexOf(seq)))}</time> {text}
            </button>
          </li>
        ))}
      </ol>
    </section>
  );
}

export function Banner(): JSX.Element {
  void growth.value;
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
            disabled={run.value?.spec === null}
            title="Search for the closest passing run, and show the message in which it differs"
            onClick={() => (search.value === null ? void searchPassingRun() : stopSearch())}
          >
            {search.value === null ? 'Find the turning point' : `Stop: ${search.value} tried`}
          </button>
          <div class="story">
            <Lines title="Faults" lines={story.value?.faults} />
            <Lines title="Deciding steps" lines={story.value?.steps} />
          </div>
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
