/** What the pages of the reference share. */

/** One line of the index. */
export interface IndexEntry {
  readonly kind: 'class' | 'command' | 'setting' | 'error' | 'event' | 'metric' | 'function or type';
  readonly name: string;
  /** The class of a method, the package of an error. */
  readonly of?: string;
  /** The page, and the heading on it. */
  readonly link: string;
}

export interface Page {
  /** The name of the file. */
  readonly file: string;
  readonly title: string;
  /** What it is about, for the index. */
  readonly about: string;
  readonly text: string;
  readonly entries: readonly IndexEntry[];
}

/** The full content of the file. */
export const contentOf = ({ title, text }: Pick<Page, 'title' | 'text'>): string =>
  `# ${title}\n\n<!-- Generated from the sources by \`pnpm diagrams\`. -->\n\n${text.trim()}\n`;

/** The anchor of a heading, as GitHub makes it. */
export const anchorOf = (heading: string): string =>
  heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N}\s_-]/gu, '')
    .trim()
    .replaceAll(' ', '-');

export const code = (text: string): string => (text.includes('`') ? `\`\` ${text} \`\`` : `\`${text}\``);

/** A table whose rows are not padded: where a row changes, it is the only one that differs. */
export const tableOf = (head: readonly string[], rows: readonly (readonly string[])[]): string =>
  [head, head.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`)
    .join('\n');

/** TSDoc as a paragraph. */
export const textOf = (comment: string): string =>
  comment
    .replaceAll(/\{@link (?:[^}\s]*\.)?([^}\s]+)[^}]*\}/g, '`$1`')
    .replaceAll(/@throws (?:ClusterError )?/g, 'Throws ')
    .replaceAll(/@returns? /g, 'Returns ')
    .replaceAll(/@param (\S+)(?: -)? /g, '`$1`: ')
    .replaceAll(/@packageDocumentation /g, '')
    .replaceAll(/\s+/g, ' ')
    .trim();

export const byName = (
  { name: a }: { readonly name: string },
  { name: b }: { readonly name: string },
): number => (a.toLowerCase() < b.toLowerCase() ? -1 : 1);
