/** The steps that explain a violated invariant. They take the place of the ring, so that they make no other panel smaller. */
import { computed, signal } from '@preact/signals';
import type { StoryLine } from '@cluster/lab/internal';
import type { JSX } from 'preact';
import { milliseconds } from '../run/labels.ts';
import { reveal, run, step } from '../state.ts';
import { story } from '../story.ts';

export const isRingAsked = signal(false);
export const isStoryShown = computed(() => story.value !== null && !isRingAsked.value);

export const StoryView = (): JSX.Element => (
  <div class="story" key={run.value?.id}>
    <Lines title="Deciding steps" lines={story.value?.steps} />
    <Lines title="Inputs without effect" lines={story.value?.ignored} />
    <Lines title="Faults" lines={story.value?.faults} />
  </div>
);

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
              onClick={() => reveal(log.indexOf(seq))}
            >
              <time>{milliseconds(log.timeAt(log.indexOf(seq)))}</time> {text}
            </button>
          </li>
        ))}
      </ol>
    </section>
  );
}
