/** The reference: an index, pages for the main classes, settings, errors, events, metrics and traces, and one for the rest of each package. */
import type { GeneratedFolder } from '../generated.ts';
import { workspacePackages } from '../workspace.ts';
import { apiEntries } from './api-exports.ts';
import { classPages } from './class-pages.ts';
import { commandsPage } from './commands-page.ts';
import { conformanceRulesPage } from './conformance-rules-page.ts';
import { errorsPage } from './errors-page.ts';
import { eventsPage } from './events-page.ts';
import { failureRecordsPage } from './failure-records-page.ts';
import { glossaryPage } from './glossary-page.ts';
import { healthChecksPage } from './health-checks-page.ts';
import { labControlsPage } from './lab-controls-page.ts';
import { limitsPage } from './limits-page.ts';
import { mainNames } from './main-names.ts';
import { metricsPage } from './metrics-page.ts';
import { packagePage } from './package-page.ts';
import { byName, contentOf, type IndexEntry, type Page } from './page.ts';
import { retentionPage } from './retention-page.ts';
import { settingsPage } from './settings-page.ts';
import { sqliteCompatibilityPage } from './sqlite-compatibility-page.ts';
import { tracesPage } from './traces-page.ts';

export const reference: GeneratedFolder = {
  folder: 'docs/reference',
  extension: '.md',
  async render(root) {
    const members = workspacePackages(root).filter(({ kind }) => kind === 'packages');
    const packages = members.map((member) => ({ member, entries: apiEntries(member) }));
    // Of two types with the same name, the last wins: the one that users of a manager see.
    const rank = ({ member }: (typeof packages)[number]): number => ['core', 'manager'].indexOf(member.name);
    const entries = packages.toSorted((a, b) => rank(a) - rank(b)).flatMap((one) => one.entries);
    const main = [
      ...classPages(root, entries),
      await settingsPage(root, entries),
      await commandsPage(members),
      await errorsPage(packages),
      eventsPage(members),
      metricsPage(members),
      healthChecksPage,
      limitsPage,
      retentionPage,
      sqliteCompatibilityPage,
      tracesPage,
      failureRecordsPage,
      labControlsPage,
      conformanceRulesPage,
      glossaryPage,
    ];
    const shown = new Map(
      main.flatMap((page) =>
        page.entries.flatMap(({ kind, name, of, link }) =>
          kind === 'class' && of === undefined ? [[name, link] as const] : [],
        ),
      ),
    );
    const others = packages.map((one) =>
      packagePage(one.member.name, one.entries, mainNames[one.member.name] ?? [], shown),
    );
    const pages = [...main, ...others, indexPage(main, others)];
    return new Map(pages.map((page) => [page.file, contentOf(page)]));
  },
};

const kinds = [
  ['class', 'Classes and methods'],
  ['setting', 'Settings'],
  ['command', 'Commands'],
  ['error', 'Errors'],
  ['event', 'Events'],
  ['metric', 'Metrics'],
  ['function or type', 'Functions and types'],
] as const satisfies readonly (readonly [IndexEntry['kind'], string])[];

function indexPage(main: readonly Page[], others: readonly Page[]): Page {
  const listOf = (pages: readonly Page[]): string =>
    pages.map(({ title, file, about }) => `- [${title}](${file}): ${about}`).join('\n');
  const entries = [...main, ...others].flatMap((page) => page.entries);
  const lists = kinds.map(([kind, title]) => {
    const lines = entries
      .filter((entry) => entry.kind === kind)
      .toSorted(byName)
      .map(({ name, of, link }) => `- [${name}](${link})${of === undefined ? '' : ` of ${of}`}`);
    return `## ${title}\n\n${lines.join('\n')}`;
  });
  return {
    file: 'README.md',
    title: 'Reference',
    about: 'the index',
    text: `This page indexes every public name.\n\n${listOf(main)}\n\nEach package:\n\n${listOf(others)}\n\n${lists.join('\n\n')}`,
    entries: [],
  };
}
