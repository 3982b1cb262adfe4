/** The toolbar, in which a scenario, a simulated run or a trace is opened. */
import type { JSX } from 'preact';
import { useRef } from 'preact/hooks';
import { dependOn } from '../depend-on.ts';
import { addressOf } from '../address.ts';
import {
  bug,
  hasFaults,
  isFormAsked,
  meaningOfForm,
  meaningOfRun,
  nodes,
  seed,
  specOfForm,
  world,
} from '../form.ts';
import { openFiles } from '../opening.ts';
import { currentPlace } from '../place.ts';
import { spaced } from '../run/labels.ts';
import { scenarios } from '../scenarios.ts';
import { simulator } from '../simulator.ts';
import { begin, close, growth, isHelpOpen, notice, run, runs, show, startScenario } from '../state.ts';
import { watchNodes } from '../watching.ts';
import { forgetColours } from './canvas.tsx';
import { GroupChoice } from './group-choice.tsx';
import { startTour } from './tour.tsx';

export function Toolbar(): JSX.Element {
  const files = useRef<HTMLInputElement>(null);
  const dialog = useRef<HTMLDialogElement>(null);
  const meaning = run.value && meaningOfRun(run.value);
  return (
    <header class="toolbar">
      <h1>Cluster Lab</h1>
      <select
        aria-label="Scenario"
        value=""
        onChange={(event) => {
          const scenario = scenarios.find(({ name }) => name === event.currentTarget.value);
          const isTour = event.currentTarget.value === 'tour';
          event.currentTarget.value = '';
          if (scenario !== undefined) void startScenario(scenario);
          else if (isTour) void startTour();
        }}
      >
        <option value="">Scenarios…</option>
        <option value="tour">Tour</option>
        {scenarios.map(({ name }) => (
          <option key={name}>{name}</option>
        ))}
      </select>
      {meaning === null || isFormAsked.value ? (
        <RunForm />
      ) : (
        <button title="Choose a world and a seed to simulate" onClick={() => (isFormAsked.value = true)}>
          Simulate…
        </button>
      )}
      <button onClick={() => files.current?.click()} title="Open a trace (o); or drop it on the page">
        Open trace…
      </button>
      <input
        ref={files}
        id="files"
        type="file"
        hidden
        multiple
        onChange={(event) => {
          void openFiles([...(event.currentTarget.files ?? [])]);
          event.currentTarget.value = '';
        }}
      />
      <button onClick={() => dialog.current?.showModal()} title="Follow the steps of live nodes">
        Live…
      </button>
      <dialog ref={dialog}>
        <form
          method="dialog"
          onSubmit={(event) => {
            const addresses = new FormData(event.currentTarget).get('addresses');
            if (typeof addresses === 'string') watchNodes(addresses.split(/\s+/).filter(Boolean));
          }}
        >
          <label>
            The <code>inspectUrl</code> of each node, separated by spaces
            <input name="addresses" required placeholder="http://127.0.0.1:…/steps?token=…" />
          </label>
          <button>Watch</button>
          <button type="button" onClick={() => dialog.current?.close()}>
            Cancel
          </button>
        </form>
      </dialog>
      {run.value?.connections.value !== null ? null : (
        <button title="Copy a link to these runs, this step and the breakpoints" onClick={() => void share()}>
          Copy link
        </button>
      )}
      <span class="gap" />
      <button title="Light or dark" aria-label="Light or dark" onClick={switchTheme}>
        ◐
      </button>
      <button title="Keys (?)" aria-label="Keys" onClick={() => (isHelpOpen.value = true)}>
        ?
      </button>
    </header>
  );
}

/** An empty number field has the value NaN. */
const fieldText = (value: number): number | string => (Number.isNaN(value) ? '' : value);

function RunForm(): JSX.Element {
  const bugs = simulator.value.mutants[world.value] ?? [];
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        void begin(specOfForm());
      }}
    >
      <select
        aria-label="World"
        value={world.value}
        onChange={(event) => {
          world.value = event.currentTarget.value;
          bug.value = '';
        }}
      >
        {simulator.value.watchedWorlds.map((name) => (
          <option key={name}>{name}</option>
        ))}
      </select>
      <label>
        nodes
        <input
          type="number"
          required
          min={2}
          max={100}
          disabled={hasFaults.value}
          value={fieldText(nodes.value)}
          onInput={(event) => (nodes.value = event.currentTarget.valueAsNumber)}
        />
      </label>
      <label>
        seed
        <input
          type="number"
          required
          min={0}
          class="seed"
          value={fieldText(seed.value)}
          onInput={(event) => (seed.value = event.currentTarget.valueAsNumber)}
        />
      </label>
      <label title="Generate faults, traffic and the number of nodes from the seed">
        <input
          type="checkbox"
          checked={hasFaults.value}
          onChange={(event) => (hasFaults.value = event.currentTarget.checked)}
        />
        faults
      </label>
      {bugs.length === 0 ? null : (
        <select
          aria-label="Planted bug"
          title="A bug to look for"
          value={bug.value}
          onChange={(event) => {
            bug.value = event.currentTarget.value;
            // Without faults, few bugs have a visible effect.
            if (bug.value !== '') hasFaults.value = true;
          }}
        >
          <option value="">no bug</option>
          {bugs.map((name) => (
            <option key={name} value={name}>
              {spaced(name)}
            </option>
          ))}
        </select>
      )}
      <button>Run</button>
    </form>
  );
}

async function share(): Promise<void> {
  const place = currentPlace(true);
  if (place === null) return;
  const link = new URL(addressOf(place), location.href).href;
  const needs = place.source?.kind === 'files' ? ` It needs ${place.source.names.join(', ')}.` : '';
  // A page that is not a secure context has no clipboard.
  const text = await (async () => navigator.clipboard.writeText(link))().then(
    () => `The link to this run and step has been copied.${needs}`,
    () =>
      'The browser denies access to the clipboard. Copy the URL of this page, which links to this run and step.',
  );
  notice.value = { text, isBad: false };
}

export function switchTheme(): void {
  const { dataset } = document.documentElement;
  const isDark = dataset['theme'] ?? (matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light');
  dataset['theme'] = isDark === 'dark' ? 'light' : 'dark';
  forgetColours();
}

/** The run and its forks, the latest last. */
export function Forks(): JSX.Element {
  dependOn(growth);
  const meaning = run.value && meaningOfRun(run.value);
  return (
    <nav class="forks" aria-label="Runs">
      {runs.value.map((one) => (
        <span key={one.id} class={one === run.value ? 'current' : ''}>
          <button
            aria-current={one === run.value}
            title={one.forked === null ? one.title : `forked from “${one.forked.from.title}”`}
            onClick={() => show(one)}
          >
            {one.forked === null ? '' : '↳ '}
            {one.title}
          </button>
          {runs.value.length > 1 ? (
            <button class="close" aria-label={`Close ${one.title}`} onClick={() => close(one)}>
              ×
            </button>
          ) : null}
        </span>
      ))}
      <GroupChoice />
      <p>{meaning ?? meaningOfForm()}</p>
    </nav>
  );
}
