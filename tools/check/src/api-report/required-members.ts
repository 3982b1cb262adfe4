/**
 * A new required member of a released interface breaks every program that implements the interface, such as a test with a mock.
 * `api/released` lists the members that each interface had in the last release.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseSync, type TSSignature, type TSType } from 'oxc-parser';
import type { GeneratedFolder } from '../generated.ts';

const file = 'required-members.txt';
const upgradeGuide = 'docs/guides/upgrade.md';

/** The required members by object type. A nested type is named by its path, as in `ServeSqlOptions.tls`. */
type Members = Map<string, Set<string>>;

/** Written only for a release, by `pnpm diagrams --released`. */
export const releasedMembers: GeneratedFolder = {
  folder: 'api/released',
  extension: '.txt',
  render(root) {
    const lines = reportNames(root).flatMap((name) =>
      [...membersIn(readFileSync(join(root, `api/${name}.txt`), 'utf8'))].map(
        ([type, members]) => `${[name, `${type}:`, ...members].join(' ')}\n`,
      ),
    );
    return Promise.resolve(new Map([[file, lines.join('')]]));
  },
};

/** The required members that a package's report has gained since the release, as in `SqlServer.drain`. */
export function newRequiredMembers(root: string, name: string, report: string): readonly string[] {
  const now = membersIn(report);
  return textOf(join(root, releasedMembers.folder, file))
    .split('\n')
    .flatMap((line) => {
      const [owner, label = '', ...released] = line.split(' ');
      const type = label.slice(0, -1);
      const members = owner === name ? [...(now.get(type) ?? [])] : [];
      return members.filter((member) => !released.includes(member)).map((member) => `${type}.${member}`);
    });
}

/** Regenerating the reports does not clear these problems: the member must become optional, or the upgrade guide must name it. */
export function unannouncedMembers(root: string): readonly string[] {
  const guide = textOf(join(root, upgradeGuide));
  return reportNames(root).flatMap((name) =>
    newRequiredMembers(root, name, textOf(join(root, `api/${name}.txt`)))
      .filter((member) => !guide.includes(`\`${member}\``))
      .map(
        (member) =>
          `${member} of @cluster/${name} is a new required member of a released interface: make it optional, or list it in ${upgradeGuide}`,
      ),
  );
}

const textOf = (path: string): string => (existsSync(path) ? readFileSync(path, 'utf8') : '');

const reportNames = (root: string): readonly string[] =>
  (existsSync(join(root, 'api')) ? readdirSync(join(root, 'api')) : [])
    .flatMap((name) => /^(.*)\.txt$/.exec(name)?.[1] ?? [])
    .toSorted();

function membersIn(report: string): Members {
  const text = report
    .split('\n\n')
    .filter((block) => /^(\/\/.*\n)?(interface|type) /.test(block))
    .join('\n');
  const { program, errors } = parseSync('report.d.ts', text);
  if (errors.length > 0) throw new Error(`An API report does not parse: ${errors[0]?.message}`);
  const source = ({ start, end }: { start: number; end: number }): string => text.slice(start, end);
  const declarations = program.body.filter(
    (one) => one.type === 'TSInterfaceDeclaration' || one.type === 'TSTypeAliasDeclaration',
  );
  const found: Members = new Map();
  const of = (path: string): Set<string> => found.get(path) ?? found.set(path, new Set()).get(path)!;

  const addMembers = (path: string, members: readonly TSSignature[]): void => {
    const required = of(path);
    for (const member of members) {
      if (!('key' in member)) continue;
      const key = member.computed ? `[${source(member.key)}]` : source(member.key);
      if (!member.optional) required.add(key);
      if (member.type === 'TSPropertySignature' && member.typeAnnotation !== null)
        addType(`${path}.${key}`, member.typeAnnotation.typeAnnotation, false);
    }
  };
  /** A base type from another package, or one like `Omit<…>`, counts as one member. */
  const addBase = (path: string, name: string, whole: string): void => {
    const bases = declarations.filter(({ id }) => id.name === name);
    if (bases.length === 0) of(path).add(`(${whole.replaceAll(/\s/g, '')})`);
    for (const base of bases) addDeclaration(path, base);
  };
  /** @param isBase whether a named type contributes its members here. Otherwise it is checked under its own name. */
  const addType = (path: string, type: TSType, isBase: boolean): void => {
    if (type.type === 'TSTypeLiteral') addMembers(path, type.members);
    else if (type.type === 'TSIntersectionType') for (const one of type.types) addType(path, one, true);
    else if (type.type === 'TSTypeReference' && isBase) addBase(path, source(type.typeName), source(type));
    else if (type.type === 'TSParenthesizedType') addType(path, type.typeAnnotation, isBase);
    else if (type.type === 'TSTypeOperator') addType(path, type.typeAnnotation, false);
    else if (type.type === 'TSArrayType') addType(path, type.elementType, false);
    // A new alternative breaks no value of the type, so each is named by its discriminant.
    else if (type.type === 'TSUnionType')
      for (const one of type.types) {
        const [, tag] = /: '([\w-]+)'/.exec(source(one)) ?? [];
        addType(tag === undefined ? path : `${path}<${tag}>`, one, false);
      }
  };
  const addDeclaration = (path: string, one: (typeof declarations)[number]): void => {
    if (one.type === 'TSTypeAliasDeclaration') return addType(path, one.typeAnnotation, path !== one.id.name);
    addMembers(path, one.body.body);
    for (const base of one.extends) addBase(path, source(base.expression), source(base));
  };
  for (const one of declarations) addDeclaration(one.id.name, one);
  return found;
}
