/** The sentence on which a real trace opens, and the switch between the incident and the machines. */
import type { JSX } from 'preact';
import { report, showIncident, shownIncident, stepInto } from '../report.ts';
import { sentenceOf } from '../run/incidents/headline.ts';
import { severities } from '../run/incidents/incident.ts';
import { dayAndTime } from '../run/times.ts';
import { isStepping } from '../state.ts';

export function Headline(): JSX.Element | null {
  const incident = shownIncident.value;
  if (report.value === null || incident === undefined) return null;
  const sentence = sentenceOf(incident);
  return (
    <section
      class={`headline${isStepping.value ? ' brief' : ''}${incident.severity === severities.serious ? ' serious' : ''}`}
      aria-label="What happened"
    >
      <time>{dayAndTime(report.value.log, incident.fromMs)}</time>
      <p title={sentence}>{sentence}</p>
      <button onClick={() => (isStepping.value ? showIncident() : stepInto(incident))}>
        {isStepping.value ? 'Show the incident' : 'Step through the machines'}
      </button>
    </section>
  );
}
