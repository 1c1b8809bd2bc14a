/** Formats the help pages: the overview, a page for each command and action, and the connection options. */
import { columns, wrapText } from '../terminal/present.ts';
import type { Terminal } from '../terminal/terminal.ts';
import type { Command, Option } from './command.ts';
import { quotedCommand, typedCommand, withTypedCommands } from './typed-commands.ts';
import {
  actionsOf,
  describeOption,
  examplesOf,
  groupOptions,
  listConnectionOptions,
  optionsOfAction,
  subcommandsOf,
  syntaxOf,
} from './usage.ts';

const PAGE_WIDTH_MAX = 110;
/** With less room than this beside the names, descriptions go below their names. */
const TEXT_WIDTH_MIN = 30;

/** A row without a description is a heading. */
type Row = readonly [name: string, description: string] | readonly [heading: string];

/** A pseudo-terminal of unknown size reports 0 columns. */
const widthOf = (terminal: Terminal): number =>
  Math.max(TEXT_WIDTH_MIN, Math.min(terminal.columns || PAGE_WIDTH_MAX, PAGE_WIDTH_MAX));

const paragraph = (terminal: Terminal, text: string, indent = 0): string =>
  wrapText(text, widthOf(terminal) - indent).replace(/^/gm, ' '.repeat(indent));

function table(terminal: Terminal, rows: readonly Row[]): string {
  const nameWidth = Math.max(...rows.map((row) => (row.length === 1 ? 0 : row[0].length)));
  if (widthOf(terminal) - nameWidth > TEXT_WIDTH_MIN) return columns(rows, widthOf(terminal));
  return rows
    .map(([name, text]) =>
      text === undefined ? name : `  ${name.trim()}\n${paragraph(terminal, text, 6)}`,
    )
    .join('\n');
}

const section = (terminal: Terminal, title: string, rows: readonly Row[]): string =>
  rows.length === 0 ? '' : `${title}:\n${table(terminal, rows)}`;

const page = (...parts: string[]): string => parts.filter((part) => part !== '').join('\n\n');

function optionRow(option: Option, action = ''): Row {
  const { alias, key, positional, variables } = option;
  const short = alias === undefined ? '    ' : `-${alias}, `;
  const text = describeOption(option, action);
  return [
    positional ? `  ${key}` : `  ${short}${syntaxOf(option)}`,
    variables.length === 0 ? text : `${text} [${variables.join(', ')}]`,
  ];
}

/** Lists the top-level commands on one screen. Subcommands appear in their parent's help. */
export function overview(
  terminal: Terminal,
  topics: Readonly<Record<string, readonly Command[]>>,
): string {
  const rows = Object.entries(topics).flatMap(([topic, commands]): Row[] => [
    [topic],
    ...commands
      .filter(({ name }) => !name.includes(' '))
      .map(({ name, summary }): Row => [`  cairn ${name}`, summary]),
  ]);
  const notes = [
    `Run "cairn COMMAND --help" for details, or ${quotedCommand(terminal, 'cairn cheat')} for the most common commands.`,
    '"cairn help connection" lists the options for connecting to NATS.',
    '"cairn completion" prints a completion script for bash or zsh.',
    '--version prints the version, and --no-color or NO_COLOR=1 turns off colors.',
    'Exit codes: 0 success, 1 rejected, 2 usage, 3 not found, 4 unavailable, 5 verification failed, 130 interrupted.',
  ];
  return page(
    paragraph(terminal, 'cairn <command>: an ordering service for append-only block ledgers'),
    table(terminal, rows),
    notes.map((note) => paragraph(terminal, note)).join('\n'),
  );
}

export const connectionHelp = (terminal: Terminal): string =>
  page(
    paragraph(
      terminal,
      'Every command that connects to NATS accepts these options. By default, a command uses the server and the login of the cluster in --dir. An option takes precedence over its environment variables, which are shown in brackets.',
    ),
    section(
      terminal,
      'Connection options',
      listConnectionOptions().map((option) => optionRow(option)),
    ),
    paragraph(
      terminal,
      `Run ${quotedCommand(terminal, 'cairn config print')} to show the server and the login in use.`,
    ),
  );

function examplesSection(terminal: Terminal, command: Command, action: string): string {
  // A command is never wrapped, because it could then not be copied.
  const lines = examplesOf(command, action).flatMap(([line, meaning]) => [
    `  ${typedCommand(terminal, line)}`,
    paragraph(terminal, withTypedCommands(terminal, meaning), 6),
  ]);
  return lines.length === 0 ? '' : `Examples:\n${lines.join('\n')}`;
}

/** Returns the help of an action or, for '', of the command itself. */
export function commandHelp(
  terminal: Terminal,
  commands: readonly Command[],
  command: Command,
  action: string,
): string {
  const { usage, summary } = actionsOf(command).find(({ name }) => name === action) ?? {
    usage: command.actions === undefined ? command.positionals : '',
    summary: command.summary,
  };
  const title = `cairn ${command.name} ${usage}`.trimEnd();
  const subcommands = subcommandsOf(commands, command, action);
  const isParent = subcommands.length > 0;
  const options = optionsOfAction(command, action, usage);
  const { connects, general, groups } = groupOptions(command, options);
  const rowsOf = (listed: readonly Option[]) => listed.map((option) => optionRow(option, action));
  const flags = section(
    terminal,
    isParent ? 'Options without an action' : 'Options',
    rowsOf(general.filter(({ positional }) => !positional)),
  );
  const connection = `For --server and other connection options, run ${quotedCommand(terminal, 'cairn help connection')}.`;
  return page(
    isParent ? `${title} ${options.length === 0 ? '<action>' : '[action]'}` : title,
    paragraph(terminal, summary),
    section(
      terminal,
      'Actions',
      subcommands.map((each) => [`  ${each.word}`, each.summary]),
    ),
    isParent
      ? paragraph(
          terminal,
          `Run ${quotedCommand(terminal, `${title} ACTION --help`)} for options and examples.`,
        )
      : '',
    section(terminal, 'Arguments', rowsOf(general.filter(({ positional }) => positional))),
    connects ? `${flags}\n${paragraph(terminal, connection, 2)}` : flags,
    ...groups.map((group) => section(terminal, group.title, rowsOf(group.options))),
    examplesSection(terminal, command, action),
  );
}
