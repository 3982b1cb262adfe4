/** The list on which a real trace opens: what went wrong, each entry with a link to its cause. */
import { signal } from '@preact/signals';
import type { JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { chosenIncident, report, shortList, shownIncident, stepInto } from '../report.ts';
import { type Cause, type Finding, type Incident, severities } from '../run/incidents/incident.ts';
import { listedMs } from '../run/incidents/incidents.ts';
import type { RunLog } from '../run/run-log.ts';
import { dayAndTime } from '../run/times.ts';
import { index, isStepping, reveal, run, selectedMachine, selectedNode } from '../state.ts';
import { Splitter } from './splitter.tsx';

const routesMax = 50;
const replicaChangesMax = 500;
/** Of the earlier and less severe entries, the latest are listed: more than fill the panel. */
const othersMax = 50;
/** A window that has no room for both the list and the ring while stepping. */
const lowWindow = matchMedia('(height < 850px)');
const isLow = signal(lowWindow.matches);
lowWindow.addEventListener('change', ({ matches }) => (isLow.value = matches));
/** The run whose list is expanded. */
const expanded = signal<unknown>(null);

export function Incidents(): JSX.Element | null {
  const panel = useRef<HTMLElement>(null);
  useEffect(() => {
    panel.current?.querySelector('li.shown')?.scrollIntoView({ block: 'center' });
  }, [report.value, isStepping.value]);
  if (report.value === null) return null;
  const { log, incidents, replicaChanges, routes } = report.value;
  const current = isStepping.value ? undefined : shownIncident.value;
  // Beside an incident, one that was over before it began would look like its cause, so it is listed apart.
  const major = shortList.value.filter(({ toMs }) => current === undefined || toMs >= current.fromMs);
  const others = incidents.filter((one) => !major.includes(one));
  const more = expanded.value === run.value?.id ? 0 : Math.max(0, others.length - othersMax);
  const entry = (incident: Incident): JSX.Element => (
    <Entry key={`${incident.index} ${incident.text}`} log={log} incident={incident} />
  );
  return (
    <>
      <section class="panel incidents" key={run.value?.id} ref={panel}>
        <details open={!(isStepping.value && isLow.value)}>
          <summary>
            <h2>
              {shortList.value.length === 0
                ? 'No failure, suspicion or failover in this trace'
                : 'What went wrong'}
            </h2>
          </summary>
          <ol aria-label="What went wrong">{major.map(entry)}</ol>
          {others.length === 0 ? null : (
            <>
              <h3>Earlier or less severe</h3>
              <ol aria-label="What went wrong earlier, or was less severe">
                {others.slice(more).map(entry)}
              </ol>
            </>
          )}
          {more === 0 ? null : (
            <button class="link" onClick={() => (expanded.value = run.value?.id)}>
              Show {more} more
            </button>
          )}
        </details>
        <Findings
          log={log}
          label="Where replicas moved"
          findings={replicaChanges.slice(-replicaChangesMax)}
        />
        <Findings
          log={log}
          label="Where requests went"
          title="Where requests went, and why"
          findings={routes.slice(0, routesMax)}
        />
      </section>
      <Splitter label="Height of the incident list" variable="--incidents" orientation="horizontal" />
    </>
  );
}

interface FindingsProps {
  readonly log: RunLog;
  readonly label: string;
  readonly title?: string;
  readonly findings: readonly Finding[];
}

function Findings({ log, label, title = label, findings }: FindingsProps): JSX.Element | null {
  if (findings.length === 0) return null;
  return (
    <details>
      <summary>
        <h2>{title}</h2>
      </summary>
      <ol aria-label={label}>
        {findings.map((finding) => (
          <li key={finding.index}>
            <time>{dayAndTime(log, log.timeAt(finding.index))}</time>
            <Link to={finding} />
          </li>
        ))}
      </ol>
    </details>
  );
}

const prefixOf = ({ kind, text }: Cause): string =>
  `← cause${kind === 'unknown' ? ' unknown' : ''}${text === '' ? '' : ': '}`;

const Entry = ({ log, incident }: { log: RunLog; incident: Incident }): JSX.Element => (
  <li
    class={`${incident.severity === severities.serious ? 'serious' : ''}${incident === shownIncident.value ? ' shown' : ''}`}
    onClick={() => (chosenIncident.value = incident)}
  >
    <time>{dayAndTime(log, listedMs(incident))}</time>
    <div>
      <Link to={incident} onClick={incident.group === undefined ? undefined : () => stepInto(incident)} />
      {incident.cause === undefined ? null : <Link to={incident.cause} prefix={prefixOf(incident.cause)} />}
    </div>
  </li>
);

interface LinkProps {
  readonly to: Finding;
  readonly prefix?: string;
  readonly onClick?: (() => void) | undefined;
}

function Link({ to, prefix = '', onClick }: LinkProps): JSX.Element {
  const show = (): void => {
    // The statechart follows the step.
    selectedNode.value = null;
    selectedMachine.value = null;
    reveal(to.index);
  };
  return (
    <button
      class={prefix === '' ? 'link' : 'link cause'}
      aria-current={isStepping.value && index.value === to.index}
      onClick={onClick ?? show}
    >
      {prefix}
      {to.text}
    </button>
  );
}
