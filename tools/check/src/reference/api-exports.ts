/**
 * What the entries of a package export, with their comments, as the sources say it. A parser is enough: the sources name their types, and no
 * type checker has to look at nine packages for a page of the docs.
 */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import {
  type Class,
  type ClassElement,
  type Comment,
  type Declaration,
  type MethodDefinition,
  parseSync,
  type Program,
  type TSSignature,
} from 'oxc-parser';
import type { WorkspacePackage } from '../workspace.ts';

export interface ApiMember {
  readonly signature: string;
  readonly comment: string;
}

export interface ApiExport {
  readonly name: string;
  readonly kind: 'class' | 'function' | 'constant' | 'type';
  /** As in the source, in one line, without a body. */
  readonly signature: string;
  readonly comment: string;
  /** Of a class or an interface; those that a class inherits, too. */
  readonly members: readonly ApiMember[];
  /** The same for all entries that export it. */
  readonly source: string;
}

export interface ApiEntry {
  /** `@cluster/raft/node` */
  readonly specifier: string;
  readonly exports: readonly ApiExport[];
  /** Names that come from another package. */
  readonly borrowed: readonly { readonly name: string; readonly from: string }[];
}

/** Machines have their diagrams, and threads their programs. The others are parts of the manager, for those who put one together. */
const leftOut = /\/(machines|worker|internal|coordination|transactions|sessions|restart)$|package\.json$/;

/** @param withAll also of the entries that a reference leaves out. */
export function apiEntries({ name, folder }: WorkspacePackage, withAll = false): readonly ApiEntry[] {
  const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as {
    readonly exports?: Readonly<Record<string, string | Readonly<Record<string, string>>>>;
  };
  const modules = new Modules(folder);
  return Object.entries(manifest.exports ?? {}).flatMap(([path, target]) => {
    const file = typeof target === 'string' ? undefined : target['@cluster/source'];
    // What tests share is not published.
    if (file === undefined || path.startsWith('./testing')) return [];
    if ((leftOut.test(path) && !withAll) || !existsSync(join(folder, file))) return [];
    const found = [...modules.exportsOf(join(folder, file))].filter(([, one]) => !isDeprecated(one));
    return [
      {
        specifier: `@cluster/${name}${path.slice(1)}`,
        exports: found.flatMap(([as, one]) => (one.type === 'declared' ? [modules.describe(as, one)] : [])),
        borrowed: found.flatMap(([as, one]) =>
          one.type === 'borrowed' ? [{ name: as, from: one.specifier }] : [],
        ),
      },
    ];
  });
}

interface Module {
  readonly file: string;
  readonly text: string;
  readonly program: Program;
  readonly comments: readonly Comment[];
}

interface Declared {
  readonly type: 'declared';
  readonly module: Module;
  readonly node: Declaration;
  /** Of the statement, before which the comment stands. */
  readonly start: number;
}

type Found = Declared | { readonly type: 'borrowed'; readonly specifier: string };

class Modules {
  readonly #folder: string;
  readonly #modules = new Map<string, Module>();

  constructor(folder: string) {
    this.#folder = folder;
  }

  exportsOf(file: string): ReadonlyMap<string, Found> {
    const module = this.#module(file);
    const found = new Map<string, Found>();
    for (const statement of module.program.body) {
      if (isHidden(commentBefore(module, statement.start))) continue;
      if (statement.type === 'ExportAllDeclaration' && statement.source.value.startsWith('.'))
        for (const [name, one] of this.exportsOf(join(dirname(file), statement.source.value)))
          found.set(name, one);
      if (statement.type !== 'ExportNamedDeclaration') continue;
      for (const name of namesOf(statement.declaration)) {
        // A value and a type may share a name: the value comes first.
        if (found.has(name)) continue;
        const node = statement.declaration as Declaration;
        found.set(name, { type: 'declared', module, node, start: statement.start });
      }
      for (const { local, exported, start } of statement.specifiers) {
        if (isHidden(commentBefore(module, start))) continue;
        const one =
          statement.source === null
            ? this.#local(module, nameOf(local))
            : this.#from(module, statement.source.value, nameOf(local));
        if (one !== undefined) found.set(nameOf(exported), one);
      }
    }
    return found;
  }

  describe(name: string, { module, node, start }: Declared): ApiExport {
    const source = `${module.file.slice(this.#folder.length + 1)}#${namesOf(node).join()}`;
    const common = { name, source, comment: commentBefore(module, start) };
    const until = (end: number): string => lineOf(module.text.slice(node.start, end));
    if (node.type === 'ClassDeclaration')
      return {
        ...common,
        kind: 'class',
        signature: until(node.body.start),
        members: this.#membersOf(module, node),
      };
    if (node.type === 'TSInterfaceDeclaration')
      return {
        ...common,
        kind: 'type',
        signature: until(node.body.start),
        members: node.body.body
          .map((member) => memberOf(module, member))
          .filter(({ comment }) => !isHidden(comment)),
      };
    if (node.type === 'FunctionDeclaration')
      return { ...common, kind: 'function', signature: until(node.body?.start ?? node.end), members: [] };
    if (node.type === 'VariableDeclaration') {
      const one = node.declarations.find(({ id }) => id.type === 'Identifier' && id.name === name);
      const value = one?.init;
      // Of a function its parameters and what it returns, of anything else the type if it is named.
      const end = value?.type === 'ArrowFunctionExpression' ? value.body.start : (one?.id.end ?? node.end);
      const signature = lineOf(module.text.slice(one?.start ?? node.start, end)).replace(/ =>$/, '');
      const isFunction = value?.type === 'ArrowFunctionExpression';
      return { ...common, kind: isFunction ? 'function' : 'constant', signature, members: [] };
    }
    return { ...common, kind: 'type', signature: until(node.end), members: [] };
  }

  #membersOf(module: Module, node: Class): readonly ApiMember[] {
    const promised = (node.implements ?? []).flatMap(({ expression }) =>
      expression.type === 'Identifier' ? this.#interfaceMembers(module, expression.name) : [],
    );
    const overloaded = new Set(node.body.body.filter(isOverload).map(({ key }) => textIn(module, key)));
    const own = node.body.body
      .filter(isPublic)
      // Callers see the overloads, and not the signature that implements them.
      .filter(
        (member) => isOverload(member) || !('key' in member && overloaded.has(textIn(module, member.key))),
      )
      .map((member) => classMemberOf(module, member))
      .map((member) => ({ ...member, comment: member.comment || commentOf(promised, member) }))
      .filter(({ comment }) => !isHidden(comment));
    const base =
      node.superClass?.type === 'Identifier' ? this.#local(module, node.superClass.name) : undefined;
    if (base?.type !== 'declared' || base.node.type !== 'ClassDeclaration') return own;
    const known = new Set(['constructor', ...own.map(({ signature }) => wordOf(signature))]);
    const inherited = this.#membersOf(base.module, base.node);
    return [...own, ...inherited.filter(({ signature }) => !known.has(wordOf(signature)))];
  }

  /** Its own, and those of the interfaces that it extends. */
  #interfaceMembers(module: Module, name: string): readonly ApiMember[] {
    const found = this.#local(module, name);
    if (found?.type !== 'declared' || found.node.type !== 'TSInterfaceDeclaration') return [];
    const { node, module: home } = found;
    const inherited = node.extends.flatMap(({ expression }) =>
      expression.type === 'Identifier' ? this.#interfaceMembers(home, expression.name) : [],
    );
    return [...node.body.body.map((member) => memberOf(home, member)), ...inherited];
  }

  /** What a name stands for in a module: declared there, or imported. */
  #local(module: Module, name: string): Found | undefined {
    for (const statement of module.program.body) {
      const node = statement.type === 'ExportNamedDeclaration' ? statement.declaration : statement;
      if (node !== null && namesOf(node as Declaration).includes(name))
        return { type: 'declared', module, node: node as Declaration, start: statement.start };
      if (statement.type !== 'ImportDeclaration') continue;
      for (const specifier of statement.specifiers)
        if (specifier.type === 'ImportSpecifier' && specifier.local.name === name)
          return this.#from(module, statement.source.value, nameOf(specifier.imported));
    }
    return undefined;
  }

  #from(module: Module, specifier: string, name: string): Found | undefined {
    if (!specifier.startsWith('.')) return { type: 'borrowed', specifier };
    return this.exportsOf(join(dirname(module.file), specifier)).get(name);
  }

  #module(file: string): Module {
    const known = this.#modules.get(file);
    if (known !== undefined) return known;
    const text = readFileSync(file, 'utf8');
    const { program, comments } = parseSync(file, text);
    const module = { file, text, program, comments };
    this.#modules.set(file, module);
    return module;
  }
}

/** Not for the page. */
const isHidden = (comment: string): boolean => /@(deprecated|internal)\b/.test(comment);

const isDeprecated = (found: Found): boolean =>
  found.type === 'declared' && isHidden(commentBefore(found.module, found.start));

const nameOf = (node: { readonly name?: string; readonly value?: unknown }): string =>
  node.name ?? String(node.value);

/** What a statement declares; nothing for a statement that declares nothing. */
function namesOf(node: Declaration | null): readonly string[] {
  if (node === null) return [];
  if (node.type === 'VariableDeclaration')
    return node.declarations.flatMap(({ id }) => (id.type === 'Identifier' ? [id.name] : []));
  const { id } = node as { readonly id?: { readonly name?: string } | null };
  return id?.name === undefined ? [] : [id.name];
}

const isPublic = (member: ClassElement): boolean =>
  'key' in member &&
  member.key.type !== 'PrivateIdentifier' &&
  !(
    'accessibility' in member &&
    (member.accessibility === 'private' || member.accessibility === 'protected')
  );

/** One of several signatures of a method. */
const isOverload = (member: ClassElement): member is MethodDefinition =>
  member.type === 'MethodDefinition' && member.value.type === 'TSEmptyBodyFunctionExpression';

const textIn = ({ text }: Module, { start, end }: { readonly start: number; readonly end: number }): string =>
  text.slice(start, end);

function classMemberOf(module: Module, member: ClassElement): ApiMember {
  const body =
    'value' in member && member.value !== null && 'body' in member.value ? member.value.body : null;
  const end = body?.start ?? member.end;
  const text = lineOf(module.text.slice(member.start, member.type === 'MethodDefinition' ? end : member.end));
  const signature = text
    .replace(/ = .*$/, (rest) => (member.type === 'MethodDefinition' ? rest : ''))
    .replace(/^(?:override |async )+/, '')
    .replace(/^static async /, 'static ');
  return { signature, comment: commentBefore(module, member.start) };
}

const memberOf = (module: Module, member: TSSignature): ApiMember => ({
  signature: lineOf(module.text.slice(member.start, member.end)),
  comment: commentBefore(module, member.start),
});

/** What an interface says of a member that a class says nothing of. */
const commentOf = (promised: readonly ApiMember[], { signature }: ApiMember): string =>
  promised.find((one) => wordOf(one.signature) === wordOf(signature))?.comment ?? '';

/** The name in a signature. */
const wordOf = (signature: string): string =>
  /^(?:(?:static|readonly|get|set|async) )*([\w$]+|\[.*?\])/.exec(signature)?.[1] ?? signature;

const lineOf = (text: string): string =>
  text
    .replaceAll(/\/\*[\s\S]*?\*\/|(?<=^|\s)\/\/.*$/gm, '')
    .replaceAll(/\s+/g, ' ')
    .replaceAll(/([([]) | (?=[)\]])/g, '$1')
    .replaceAll(/,(?=[)\]])/g, '')
    .replace(/[;{\s]+$/, '')
    .trim();

/** The text of the `/** … *\/` that ends where the node begins. */
function commentBefore({ comments, text }: Module, start: number): string {
  const comment = comments.findLast(({ end }) => end <= start);
  if (comment === undefined || !comment.value.startsWith('*') || text.slice(comment.end, start).trim() !== '')
    return '';
  return comment.value
    .slice(1)
    .replaceAll(/^\s*\* ?/gm, '')
    .trim();
}
