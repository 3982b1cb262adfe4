/** Every command of `cluster` and `cluster-lab` with its arguments and flags, from the definitions that `--help` prints. */
import type { Argument, Command, Option } from 'commander';
import { commandsOf } from '../api-report/values.ts';
import type { WorkspacePackage } from '../workspace.ts';
import { anchorOf, code, type Page, tableOf } from './page.ts';

export async function commandsPage(members: readonly WorkspacePackage[]): Promise<Page> {
  const of = async (name: string): Promise<readonly Command[]> => {
    const member = members.find((one) => one.name === name);
    return member === undefined ? [] : commandsOf(member);
  };
  const commands = [
    ...(await of('cli')).map((command) => [`cluster ${command.name()}`, command] as const),
    ...(await of('lab')).map(
      (command) =>
        [command.name() === 'lab' ? 'cluster-lab' : `cluster-lab ${command.name()}`, command] as const,
    ),
  ].flatMap(([name, command]) => withSubcommands(name, command));
  const links = commands.map(([name]) => `[${name}](#${anchorOf(name)})`).join(' · ');
  return {
    file: 'commands.md',
    title: 'Commands',
    about: 'the arguments and flags of `cluster` and `cluster-lab`',
    text: `[\`@cluster/cli\`](../../packages/cli/README.md) installs \`cluster\`, and [\`@cluster/lab\`](../../packages/lab/README.md) installs \`cluster-lab\`.
\`--help\` prints the same text. \`cluster --version\` prints the version, and \`cluster --no-color\` disables colours. The exit code is 0 on success, 1 on
failure, and 2 for a usage error. For \`cluster-sim\`, see [Simulate](../guides/simulate.md).

${links}

${commands.map(([name, command]) => sectionOf(name, command)).join('\n\n')}`,
    entries: commands.map(([name]) => ({ kind: 'command', name, link: `commands.md#${anchorOf(name)}` })),
  };
}

const withSubcommands = (name: string, command: Command): readonly (readonly [string, Command])[] => [
  [name, command],
  ...command.commands.flatMap((one) => withSubcommands(`${name} ${one.name()}`, one)),
];

function sectionOf(name: string, command: Command): string {
  const help = command.createHelp();
  const rows = [
    ...command.registeredArguments.map((one) => [code(usageOf(one)), textOf(help.argumentDescription(one))]),
    ...command.options
      .filter(({ hidden }) => !hidden)
      .map((one) => [code(one.flags), `${textOf(help.optionDescription(one))}${noteOn(one)}`]),
  ];
  const summary = textOf(command.description()).replace(/^./, (letter) => letter.toUpperCase());
  return [
    `## ${name}`,
    `${summary}.`,
    `\`\`\`text\n${name} ${command.usage()}\n\`\`\``,
    ...(rows.length === 0 ? [] : [tableOf(['argument or flag', 'meaning'], rows)]),
  ].join('\n\n');
}

function usageOf(argument: Argument): string {
  const name = `${argument.name()}${argument.variadic ? '...' : ''}`;
  return argument.required ? `<${name}>` : `[${name}]`;
}

const noteOn = ({ mandatory }: Option): string => (mandatory ? ' (required)' : '');

/** Outside code spans, Markdown would take a placeholder such as `<id>` for an HTML tag. */
const textOf = (help: string): string =>
  help.replaceAll(/`[^`]*`|[<*]/g, (part) => (part.startsWith('`') ? part : `\\${part}`));
