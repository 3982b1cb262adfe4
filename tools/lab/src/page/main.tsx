/** The page as a whole, and its start. */
import { type JSX, render } from 'preact';
import { dependOn } from './depend-on.ts';
import { droppedIn } from './dropped.ts';
import { keys, listenToKeys } from './keys.ts';
import { followAddress, openFiles } from './opening.ts';
import { shownIncident } from './report.ts';
import { scenarios } from './scenarios.ts';
import { beside, growth, isHelpOpen, isStepping, run, startScenario } from './state.ts';
import './style.css';
import './real-traces.css';
import { Banner } from './views/banner.tsx';
import { Beside } from './views/beside.tsx';
import { BreakpointBar, MissedBreakpoints } from './views/breakpoint-bar.tsx';
import { SourceDialog } from './views/source.tsx';
import { Controls } from './views/controls.tsx';
import { HandEvents, isByHand } from './views/hand-events.tsx';
import { Headline } from './views/headline.tsx';
import { IncidentTimeline } from './views/incident-timeline.tsx';
import { Incidents } from './views/incidents.tsx';
import { LiveActions } from './views/live-actions.tsx';
import { MachinePanel } from './views/machine-panel.tsx';
import { NodeActions } from './views/node-actions.tsx';
import { KnownOthers, NodeTable } from './views/node-table.tsx';
import { Legend, Ring } from './views/ring.tsx';
import { Overview } from './views/overview.tsx';
import { SpaceTime } from './views/space-time.tsx';
import { Splitter } from './views/splitter.tsx';
import { StepDetails, WhoWrote } from './views/step-details.tsx';
import { SearchField, StepLog } from './views/step-log.tsx';
import { isStoryShown, StoryView } from './views/story.tsx';
import { Forks, Toolbar } from './views/toolbar.tsx';
import { Tour, touredPanel, TourOffer } from './views/tour.tsx';
import { watchNodes } from './watching.ts';

function Page(): JSX.Element {
  return (
    <>
      <Toolbar />
      <Forks />
      {run.value === null ? <Welcome /> : <Workbench />}
      {isHelpOpen.value ? <Help /> : null}
    </>
  );
}

function Workbench(): JSX.Element {
  dependOn(growth);
  const isOnIncident = !isStepping.value && shownIncident.value !== undefined;
  return (
    <>
      <Headline />
      <main data-toured={touredPanel()} class={isOnIncident ? 'on-incident' : ''}>
        <div class="run">
          <Banner />
          <Tour />
          <div class="now">
            <div class="summary">
              <Incidents />
              <section class="panel cluster">
                {isStoryShown.value ? (
                  <StoryView />
                ) : (
                  <>
                    <div class="ring">
                      <Ring />
                    </div>
                    <Legend />
                  </>
                )}
                {isByHand() ? <HandEvents /> : <NodeActions />}
                <LiveActions />
                <NodeTable />
                {isStoryShown.value ? null : <KnownOthers />}
              </section>
            </div>
            <Splitter label="Width of the cluster panel" variable="--summary" orientation="vertical" />
            <section class="panel steps">
              <WhoWrote />
              <StepDetails />
              <Splitter label="Height of the details" variable="--details" orientation="horizontal" />
              <SearchField />
              <StepLog />
            </section>
          </div>
          <Splitter label="Height above the timeline" variable="--now" orientation="horizontal" />
          <section
            class="panel time"
            style={{ '--rows': `${30 + 30 * (run.value?.log.nodes ?? []).length}px` }}
          >
            {isOnIncident ? <IncidentTimeline /> : <SpaceTime />}
          </section>
          <BreakpointBar />
          <MissedBreakpoints />
        </div>
        <Splitter label="Width beside the statechart" variable="--run" orientation="vertical" />
        {isOnIncident ? null : beside.value === null ? <MachinePanel /> : <Beside />}
      </main>
      <section class="panel overview">
        <Overview />
      </section>
      <Controls />
      <SourceDialog />
    </>
  );
}

function Welcome(): JSX.Element {
  return (
    <main class="welcome">
      <Banner />
      <TourOffer />
      <p>Choose a scenario, run a seed, watch live nodes, or drop a trace here.</p>
      <ul>
        {scenarios.map((scenario) => (
          <li key={scenario.name}>
            <button onClick={() => void startScenario(scenario)}>
              <b>{scenario.name}</b>
              {scenario.says}
            </button>
          </li>
        ))}
      </ul>
    </main>
  );
}

function Help(): JSX.Element {
  return (
    <div class="help" role="dialog" aria-label="Keys" onClick={() => (isHelpOpen.value = false)}>
      <dl>
        {keys.map(({ shown, does }) => (
          <div key={shown}>
            <dt>
              <kbd>{shown}</kbd>
            </dt>
            <dd>{does}</dd>
          </div>
        ))}
      </dl>
    </div>
  );
}

function listenToDrops(): void {
  addEventListener('dragover', (event) => event.preventDefault());
  addEventListener('drop', (event) => {
    event.preventDefault();
    void openFiles(droppedIn(event));
  });
}

render(<Page />, document.querySelector('#page') ?? document.body);
listenToKeys();
listenToDrops();
followAddress(watchNodes);
