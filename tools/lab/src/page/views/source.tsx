/** Links to the source of guards and actions, and the dialog that shows it. */
import { signal } from '@preact/signals';
import type { JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { sources } from '../embedded.ts';
import type { SourceRange } from '../run/source-names.ts';

const opened = signal<SourceRange | null>(null);

const linesOf = ({ file }: SourceRange): readonly string[] => (sources().files[file] ?? '').split('\n');

/** The code of a guard or action on one line; empty if it is unknown. */
export function codeOf(machine: string, name: string): string {
  const range = sources().machines[machine]?.[name];
  const lines = range === undefined ? [] : linesOf(range).slice(range.from - 1, range.to);
  return lines.map((line) => line.trim()).join(' ');
}

/** A name without a known source, e.g. of a user's machine, is plain text. */
export function SourceLink({ machine, name }: { machine: string; name: string }): JSX.Element {
  const range = sources().machines[machine]?.[name];
  if (range === undefined) return <span>{name}</span>;
  return (
    <button
      class="link"
      title={`${name} at ${range.file}:${range.from}`}
      onClick={() => (opened.value = range)}
    >
      {name}
    </button>
  );
}

export function SourceLinks(props: {
  title: string;
  machine: string;
  names: readonly string[];
}): JSX.Element | null {
  const { title, machine, names } = props;
  return names.length === 0 ? null : (
    <p class="names">
      {title}
      {names.map((name) => (
        <SourceLink key={name} machine={machine} name={name} />
      ))}
    </p>
  );
}

export function SourceDialog(): JSX.Element | null {
  const range = opened.value;
  const dialog = useRef<HTMLDialogElement>(null);
  useEffect(() => {
    dialog.current?.showModal();
    dialog.current?.querySelector('mark')?.scrollIntoView({ block: 'center' });
  }, [range]);
  if (range === null) return null;
  const lines = linesOf(range).map((line, index) => `${String(index + 1).padStart(4)}  ${line}\n`);
  return (
    <dialog ref={dialog} class="source" aria-label="Source" onClose={() => (opened.value = null)}>
      <header>
        <b>
          {range.file}:{range.from}
        </b>
        <button aria-label="Close" onClick={() => (opened.value = null)}>
          ×
        </button>
      </header>
      <pre tabIndex={0}>
        {lines.slice(0, range.from - 1).join('')}
        <mark>{lines.slice(range.from - 1, range.to).join('')}</mark>
        {lines.slice(range.to).join('')}
      </pre>
    </dialog>
  );
}
