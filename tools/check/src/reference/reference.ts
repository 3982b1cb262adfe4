/** The reference: an index, pages for the main classes, settings, errors, events, metrics and traces, and two for the rest of each package. */
import type { GeneratedFolder } from '../generated.ts';
import { workspacePackages } from '../workspace.ts';
import { apiEntries } from './api-exports.ts';
import { classPages } from './class-pages.ts';
import { commandsPage } from './commands-page.ts';
import { conformanceRulesPage } from './conformance-rules-page.ts';
import { commonNames, isCommonSetting, manualCode } from './common-names.ts';
import { errorsPage } from './errors-page.ts';
import { eventsPage } from './events-page.ts';
import { failureRecordsPage } from './failure-records-page.ts';
import { glossaryPage } from './glossary-page.ts';
import { healthChecksPage } from './health-checks-page.ts';
import { labControlsPage } from './lab-controls-page.ts';
import { limitsPage } from './limits-page.ts';
import { metricsPage } from './metrics-page.ts';
import { packagePages } from './package-page.ts';
import { byName, contentOf, type IndexEntry, type Page } from './page.ts';
import { removedNamesPage } from './removed-names-page.ts';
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
      removedNamesPage,
    ];
    const shown = new Map(
      main.flatMap((page) =>
        page.entries.flatMap(({ kind, name, of, link }) =>
          kind === 'class' && of === undefined ? [[name, link] as const] : [],
        ),
      ),
    );
    const manual = manualCode(root);
    const pairs = packages.map((one) =>
      packagePages(one.member.name, one.entries, commonNames(one.member, manual), shown),
    );
    const [common, blocks] = [pairs.map(([page]) => page), pairs.map(([, page]) => page)];
    const indexes = [frontPage(main, common, manual), namesPage([...main, ...common]), blocksPage(blocks)];
    const pages = [...main, ...common, ...blocks, ...indexes];
    const relink = linksToBlocks(common, blocks);
    return new Map(pages.map((page) => [page.file, relink(contentOf(page))]));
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

const entriesOf = (pages: readonly Page[]): readonly IndexEntry[] => pages.flatMap(({ entries }) => entries);

/** The class pages link each type to its package's first page. This redirects the links to building blocks. */
function linksToBlocks(common: readonly Page[], blocks: readonly Page[]): (text: string) => string {
  const moved = new Map(entriesOf(blocks).map(({ link }) => [link.replace('.building-blocks', ''), link]));
  for (const { link } of entriesOf(common)) moved.delete(link);
  return (text) => text.replaceAll(/(?<=\]\()[^)\s]+/g, (link) => moved.get(link) ?? link);
}

function frontPage(main: readonly Page[], common: readonly Page[], manual: string): Page {
  const listOf = (pages: readonly Page[]): string =>
    pages.map(({ title, file, about }) => `- [${title}](${file}): ${about}`).join('\n');
  const settings = entriesOf(main)
    .filter(({ kind, name }) => kind === 'setting' && isCommonSetting(name, manual))
    .toSorted(byName)
    .map(({ name, link }) => `[${name}](${link})`);
  return {
    file: 'README.md',
    title: 'Reference',
    about: 'the index',
    text: [
      listOf(main),
      '## Common settings',
      `The examples of the manual pass these to \`create()\`: ${settings.join(', ')}.`,
      '## Common names',
      "A package's page has the names that the manual's examples import or its README mentions, and the types that these use.",
      common.map(({ title, file }) => `- [${title}](${file})`).join('\n'),
      '## All names',
      'Look up a name in [the alphabetical index](names.md). The remaining exports are [building blocks](building-blocks.md), which few programs need.',
    ].join('\n\n'),
    entries: [],
  };
}

const namesPage = (pages: readonly Page[]): Page => ({
  file: 'names.md',
  title: 'Index of names',
  about: '',
  text: `This page lists every public name except [the building blocks](building-blocks.md).\n\n${alphabetical(pages)}`,
  entries: [],
});

const blocksPage = (pages: readonly Page[]): Page => ({
  file: 'building-blocks.md',
  title: 'Building blocks',
  about: '',
  text: `These exports are for programs that assemble or extend a protocol. Most need only [the common names](README.md).\n\n${alphabetical(pages)}`,
  entries: [],
});

function alphabetical(pages: readonly Page[]): string {
  const entries = entriesOf(pages);
  return kinds
    .flatMap(([kind, title]) => {
      const lines = entries
        .filter((entry) => entry.kind === kind)
        .toSorted(byName)
        .map(({ name, of, link }) => `- [${name}](${link})${of === undefined ? '' : ` of ${of}`}`);
      return lines.length === 0 ? [] : [`## ${title}\n\n${lines.join('\n')}`];
    })
    .join('\n\n');
}
