/** The list on which a real trace opens: what went wrong, each entry with a link to its cause. */
import { computed, signal } from '@preact/signals';
import type { JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { type Cause, type Finding, type Incident, severities } from '../run/incidents/incident.ts';
import { incidentsOf } from '../run/incidents/incidents.ts';
import { routesOf } from '../run/incidents/routing.ts';
import type { RunLog } from '../run/run-log.ts';
import { dayAndTime } from '../run/times.ts';
import { index, reveal, run, selectedMachine, selectedNode } from '../state.ts';
import { Splitter } from './splitter.tsx';

const routesMax = 50;
const isLong = signal(false);

/** Null for a simulation and for live nodes. */
const report = computed(() => {
  const open = run.value;
  if (open === null || !open.log.isReal || open.connections.value !== null) return null;
  return { log: open.log, incidents: incidentsOf(open.log), routes: routesOf(open.log) };
});

/** The incidents of the highest severity that occurs, unless all are minor. */
const shortList = computed(() => {
  const { incidents = [] } = report.value ?? {};
  const highest = incidents.some(({ severity }) => severity === severities.serious)
    ? severities.serious
    : severities.warning;
  return incidents.filter(({ severity }) => severity === highest);
});

/** The step of the latest of the most severe incidents. */
export const worstIncident = (): number | undefined => shortList.value.at(-1)?.index;

export function Incidents(): JSX.Element | null {
  const panel = useRef<HTMLElement>(null);
  useEffect(() => {
    panel.current?.querySelector('li:has([aria-current=true])')?.scrollIntoView({ block: 'nearest' });
  }, [report.value]);
  if (report.value === null) return null;
  const { log, incidents, routes } = report.value;
  const major = shortList.value;
  const shown = isLong.value ? incidents : major;
  const more = incidents.length - major.length;
  return (
    <>
      <section class="panel incidents" key={run.value?.id} ref={panel}>
        <details open>
          <summary>
            <h2>
              {major.length === 0
                ? 'No failure, suspicion or change of leader in this trace'
                : 'What went wrong'}
            </h2>
          </summary>
          <ol aria-label="What went wrong">
            {shown.map((incident) => (
              <Entry key={`${incident.index} ${incident.text}`} log={log} incident={incident} />
            ))}
          </ol>
          {more === 0 ? null : (
            <button class="link" onClick={() => (isLong.value = !isLong.value)}>
              {isLong.value ? 'Show fewer' : `Show ${more} more, less severe`}
            </button>
          )}
        </details>
        {routes.length === 0 ? null : (
          <details>
            <summary>
              <h2>Where requests went, and why</h2>
            </summary>
            <ol aria-label="Where requests went">
              {routes.slice(0, routesMax).map((route) => (
                <li key={route.index}>
                  <time>{dayAndTime(log, log.timeAt(route.index))}</time>
                  <Link to={route} />
                </li>
              ))}
            </ol>
          </details>
        )}
      </section>
      <Splitter label="Height of the incident list" variable="--incidents" orientation="horizontal" />
    </>
  );
}

const prefixOf = ({ kind, text }: Cause): string =>
  `← cause${kind === 'unknown' ? ' unknown' : ''}${text === '' ? '' : ': '}`;

const Entry = ({ log, incident }: { log: RunLog; incident: Incident }): JSX.Element => (
  <li class={incident.severity === severities.serious ? 'serious' : ''}>
    <time>{dayAndTime(log, log.timeAt(incident.index))}</time>
    <div>
      <Link to={incident} />
      {incident.cause === undefined ? null : <Link to={incident.cause} prefix={prefixOf(incident.cause)} />}
    </div>
  </li>
);

function Link({ to, prefix = '' }: { to: Finding; prefix?: string }): JSX.Element {
  const show = (): void => {
    // The statechart follows the step.
    selectedNode.value = null;
    selectedMachine.value = null;
    reveal(to.index);
  };
  return (
    <button
      class={prefix === '' ? 'link' : 'link cause'}
      aria-current={index.value === to.index}
      onClick={show}
    >
      {prefix}
      {to.text}
    </button>
  );
}
