/**
 * The details of the current step: its cause, its changes and its consequences. If a message is selected, its details
 * are shown instead.
 */
import type { TraceStep } from '@cluster/core';
import { notableOf } from '@cluster/core/internal';
import type { ComponentChildren, JSX } from 'preact';
import { useState } from 'preact/hooks';
import { dependOn } from '../depend-on.ts';
import { causesOf, type Place } from '../run/causes/causes.ts';
import type { RunLog, Sent } from '../run/run-log.ts';
import { isSummary } from '../run/gaps.ts';
import { brief, milliseconds, spaced } from '../run/labels.ts';
import { timeIn, utcTime } from '../run/times.ts';
import { titleOf } from '../run/titles.ts';
import { originsOf, writerOf } from '../run/written.ts';
import {
  askedValue,
  fork,
  forkObstacle,
  growth,
  index,
  isPlaying,
  revealPlace,
  run,
  selectedMessage,
  textMs,
} from '../state.ts';

const listedMax = 6;

/** The step that wrote the clicked value, and its causes. */
export function WhoWrote(): JSX.Element | null {
  const asked = askedValue.value;
  const log = run.value?.log;
  if (asked === null || log === undefined) return null;
  const { node, says, until } = asked;
  const by = writerOf(log, until, asked);
  const origins = by === -1 ? [] : originsOf(log, by);
  return (
    <section class="why" aria-label="Who wrote this">
      <button aria-label="Close" onClick={() => (askedValue.value = null)}>
        ×
      </button>
      <b>
        {node} {says}
      </b>
      {by === -1 ? ' was written before this trace begins.' : ` since ${timeIn(log, log.timeAt(by))}.`}
      {by === -1 ? null : <Links title="written by" log={log} steps={[by]} arrow="✎" />}
      {origins.length === 0 ? null : <Links title="caused by" log={log} steps={origins} arrow="←" />}
    </section>
  );
}

export function StepDetails(): JSX.Element | null {
  dependOn(growth);
  const log = run.value?.log;
  if (log === undefined) return null;
  const message = selectedMessage.value === null ? undefined : log.message(selectedMessage.value);
  if (message !== undefined) return <MessageDetails log={log} message={message} />;
  const step = log.steps[index.value];
  if (step === undefined)
    return (
      <div class="details">
        <p class="empty">No step yet. Press → for the first step, or space to play.</p>
      </div>
    );
  const led = causesOf(log).effectsOf(index.value);
  const sent = log.messageOf(index.value);
  const group = log.groups.labelOf(step.core);
  const isOld = log.gaps.some(({ node, index: at }) => node === step.node && at > index.value);
  const input = Object.fromEntries(Object.entries(step.input).filter(([key]) => key !== 'type'));
  return (
    <div class="details">
      <h3>
        {step.node === '' ? '' : <b>{step.node} </b>}
        {titleOf(log, index.value)}
      </h3>
      <p class="place">
        step {step.seq} · {timeIn(log, log.timeAt(index.value))}
        {log.isReal ? ` (${utcTime(step.at ?? 0)})` : ''}
        {step.core === 'world' ? '' : ` · ${step.core}`}
        {group === undefined ? '' : ` (${group})`}
        {sent === undefined ? '' : ` · in flight for ${milliseconds(log.timeAt(index.value) - sent.sentAt)}`}
      </p>
      <Failure step={step} />
      {isOld ? (
        <p class="place">From before the buffer: only rare transitions and their nearest causes were kept.</p>
      ) : null}
      <Cause log={log} at={index.value} />
      {led.length === 0 ? null : <Links title="caused" log={log} steps={led} arrow="→" />}
      <Changes values={step.view ?? {}} />
      {step.machines
        .filter(({ from }) => from !== '')
        .map(({ machine, from, to, taken }, at) => (
          <p key={at} class="move">
            <span>{machine}</span>{' '}
            {from === to
              ? `${isSummary(step) ? 'is' : 'stays'} ${spaced(to)}`
              : `${spaced(from)} → ${spaced(to)}`}
            {taken.length === 0 && !isSummary(step) ? ' (ignored)' : ''}
          </p>
        ))}
      <Fields title="input" value={input} />
      {step.effects.length === 0 ? null : <Effects effects={step.effects} />}
    </div>
  );
}

/** The cause that `c` goes to. For a timeout or a late message, also the step that set the timer or sent the message. */
function Cause({ log, at }: { log: RunLog; at: number }): JSX.Element {
  const causes = causesOf(log);
  const [cause, recorded, why] = [causes.causeOf(at), log.causeOf(at), causes.explain(at)?.why];
  const isTimer = log.steps[at]?.input.type === 'TIMER';
  const origin = isTimer ? 'set by' : log.messageOf(at) === undefined ? 'begun by' : 'sent by';
  return (
    <>
      {why === undefined ? null : (
        <p class="place">
          {why}
          {cause === -1 ? ' The trace does not show why.' : ''}
        </p>
      )}
      {cause === -1 ? null : <Links title="caused by" log={log} steps={[cause]} arrow="←" />}
      {recorded === -1 || recorded === cause ? null : (
        <Links title={origin} log={log} steps={[recorded]} arrow="←" />
      )}
    </>
  );
}

/** The code and the reason, if the step records that something went wrong. */
function Failure({ step }: { step: TraceStep }): JSX.Element | null {
  const { code, reason } = notableOf(step) ?? {};
  const { stack } = step.input as { readonly stack?: unknown };
  if (code === undefined && reason === undefined) return null;
  return (
    <p class="failure">
      {code === undefined ? null : <b>{brief(code)} </b>}
      {reason === undefined ? null : brief(reason, 600)}
      {Array.isArray(stack) ? <span class="raw"> {brief(stack, 600)}</span> : null}
    </p>
  );
}

interface LinksProps {
  readonly title: string;
  readonly arrow: string;
  readonly log: RunLog;
  readonly steps: readonly Place[];
}

function labelOf(log: RunLog, place: Place): string {
  if (typeof place === 'number') return `${log.steps[place]?.node} ${titleOf(log, place)}`;
  const ends = place.fates.filter(({ fate }) => fate !== 'duplicated');
  const isLost = ends.length > 0 && ends.every(({ fate }) => fate !== 'delivered');
  return `${isLost ? 'lost' : 'delayed'} ${spaced(place.about)} from ${place.from} to ${place.to}`;
}

function Links({ title, arrow, log, steps }: LinksProps): JSX.Element {
  return (
    <div class="links">
      <span>{title}</span>
      <div>
        {steps.slice(0, listedMax).map((place, row) => (
          <button key={row} class="link" onClick={() => revealPlace(place)}>
            {arrow} {labelOf(log, place)}
          </button>
        ))}
        {steps.length > listedMax ? <em>and {steps.length - listedMax} more</em> : null}
      </div>
    </div>
  );
}

function Changes({ values }: { values: Readonly<Record<string, unknown>> }): JSX.Element | null {
  const entries = Object.entries(values);
  if (entries.length === 0) return null;
  return (
    <dl class="context">
      {entries.map(([key, value]) => (
        <div key={key} class="changed">
          <dt>{spaced(key)}</dt>
          <dd>{brief(value, 400)}</dd>
        </div>
      ))}
    </dl>
  );
}

function Fields({ title, value }: { title: string; value: object }): JSX.Element | null {
  return Object.keys(value).length === 0 ? null : (
    <Folded title={title}>{() => <p class="raw">{brief(value, 1500)}</p>}</Folded>
  );
}

/** Collapsed content must not slow down playback. */
function Folded({ title, children }: { title: string; children: () => ComponentChildren }): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>{title}</summary>
      {isOpen || !isPlaying.value ? children() : null}
    </details>
  );
}

function Effects({ effects }: { effects: readonly { readonly type: string }[] }): JSX.Element {
  return (
    <Folded title={`${effects.length} ${effects.length === 1 ? 'effect' : 'effects'}`}>
      {() =>
        effects.map((effect, at) => (
          <p key={at} class="raw">
            {brief(effect, 300)}
          </p>
        ))
      }
    </Folded>
  );
}

const fates: Readonly<Record<string, string>> = {
  delivered: 'arrived',
  lost: 'was lost',
  duplicated: 'was duplicated',
  cutOff: 'was lost at a cut link',
  refused: 'was refused',
};

function MessageDetails({ log, message }: { log: RunLog; message: Sent }): JSX.Element {
  const { id, about, from, to, sentAt, by, bytes } = message;
  const isOnItsWay =
    sentAt <= textMs.value &&
    !message.fates.some(({ at, fate }) => at <= textMs.value && fate !== 'duplicated');
  const name = `${spaced(about)} ${from} → ${to}`;
  const fault = causesOf(log).faultOf(message);
  const timeouts = causesOf(log)
    .effectsOf(message)
    .filter((place) => !message.fates.some(({ step }) => step === place));
  type Act =
    | { readonly do: 'deliver' | 'drop' | 'double' }
    | { readonly do: 'delay'; readonly delayMs: number };
  const act = (what: Act, label: string): void => fork(`${name} ${label}`, { type: 'message', id, ...what });
  return (
    <div class="details">
      <h3>
        {spaced(about)} <b>{from}</b> → <b>{to}</b>
      </h3>
      <p class="place">
        message {id} · sent at {timeIn(log, sentAt)}
        {bytes > 0 ? ` · ${bytes} bytes` : ''}
      </p>
      {isOnItsWay && forkObstacle.value === null ? (
        <div class="acts">
          <button onClick={() => act({ do: 'deliver' }, 'delivered early')}>Deliver now</button>
          <button onClick={() => act({ do: 'drop' }, 'dropped')}>Drop</button>
          <button onClick={() => act({ do: 'double' }, 'duplicated')}>Duplicate</button>
          <button onClick={() => act({ do: 'delay', delayMs: 100 }, 'delayed')}>Delay 100 ms</button>
        </div>
      ) : null}
      {fault === -1 ? null : <Links title="hit by" log={log} steps={[fault]} arrow="←" />}
      {timeouts.length === 0 ? null : <Links title="missed by" log={log} steps={timeouts} arrow="→" />}
      {by === -1 ? null : <Links title="sent by" log={log} steps={[by]} arrow="←" />}
      {message.fates
        .filter(({ at }) => at <= textMs.value || !isOnItsWay || fault !== -1 || timeouts.length > 0)
        .map(({ fate, at, why, step }, row) => (
          <div key={row}>
            <p class="place">
              {fates[fate] ?? fate} at {timeIn(log, at)}
              {why === '' ? '' : `: ${why}`}
            </p>
            {step === -1 ? null : <Links title="caused" log={log} steps={[step]} arrow="→" />}
          </div>
        ))}
    </div>
  );
}
