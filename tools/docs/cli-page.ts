/** Generates `docs/reference/cli.md` from the same command definitions that `--help` uses. */
import { type Command, commands, type Option } from '@cairn/cli';
import { code, generatedNote, sentence, table } from './markdown.ts';

const introduction = `# CLI reference

This page describes every \`cairn\` command and its options. If you work from a clone, first
[put the CLI on your PATH](../getting-started.md#install). \`cairn COMMAND --help\` also prints examples, and
\`cairn completion\` prints a bash or zsh script that completes commands and channel names.

An option takes precedence over its environment variable. With \`--json\`, standard output contains only JSON, with one
object per line. Progress messages go to standard error. Set \`NO_COLOR\` to disable colors.

An option that does not apply to the selected action is a usage error, and so is a second value for a list, a filter or an
input. If you repeat a setting such as \`--dir\`, \`--server\` or \`--port\`, the last value wins. Options that cannot change
the result, such as \`--server\` in an offline check or \`--yes\` where nothing is asked, only cause a warning.

A time is an age such as \`30m\`, a date or time such as \`2026-12-24T18:00\`, or Unix milliseconds. Without an offset, it is in
the local time zone, and a date means midnight. Zone names are rejected, and so is a local time that daylight saving skips
or repeats.

The CLI takes the NATS address from the first of these that is set: \`--server\`, \`CAIRN_NATS_URL\`, \`NATS_URL\`, the context
given by \`--context\`, or the local cluster's \`cluster.json\`. It takes its credentials from \`--creds\`, \`--nkey\`,
\`--context\`, or the local cluster's client key.

Administrative commands, such as \`cairn member\` and \`cairn orderer rotate-key\`, need an administrator's login. A login
on the command line is always used. A login in the environment is used if NATS accepts it as an administrator. Otherwise,
the command logs in with \`keys/admin.nk\` from the cluster directory, if the server accepts that key. You can therefore keep an
application's login exported, or export an administrator's credentials for [operator mode](nats.md#accounts-and-operator-mode).

| Exit code | Meaning |
|---|---|
| 0 | Success |
| 1 | The request was rejected |
| 2 | Usage error |
| 3 | Not found |
| 4 | The service is unavailable |
| 5 | Verification failed |
| 130 | Interrupted |
`;

function nameOf({ flag, alias, kind, valueName }: Option): string {
  const long = kind === 'boolean' ? `--${flag}` : `--${flag} <${valueName ?? kind}>`;
  return alias === undefined ? code(long) : `${code(`-${alias}`)}, ${code(long)}`;
}

function optionRow(option: Option): string[] {
  const name = option.positional ? code(option.key) : nameOf(option);
  return [name, option.variables.map(code).join(', '), sentence(option.description ?? '')];
}

/** A command has few options of its own, so they are formatted as a list. */
function optionLine(option: Option): string {
  const [name, variables, meaning] = optionRow(option);
  return `- ${name}${variables === '' ? '' : ` (${variables})`}: ${meaning}\n`;
}

const shown = commands.filter(({ hidden }) => !hidden);
const textOf = (option: Option): string => optionRow(option).join('\n');

/** An option that at least this many commands share is described only once. */
const SHARED_BY = 4;
const uses = shown.flatMap(({ options }) => options.map(textOf));
const sharedTexts = new Set(
  uses.filter((text) => uses.filter((other) => other === text).length >= SHARED_BY),
);
const isShared = (option: Option): boolean => !option.positional && sharedTexts.has(textOf(option));
const shared = new Map(
  shown.flatMap(({ options }) => options.filter(isShared)).map((each) => [each.flag, each]),
);
const isConnection = (flag: string): boolean =>
  !['json', 'dir', 'channel', 'sign-with', 'dry-run', 'out', 'state'].includes(flag);
/** The options of every command that connects to NATS. */
const connection = ['dir', ...[...shared.keys()].filter(isConnection)];

const sharedSection = `
## Shared options

Several commands accept the following options, and each command's section lists the ones that apply. In those lists,
"connection" stands for \`--dir\`, \`--server\` and every option after \`--server\` in this table.

${table(['Option', 'Environment variable', 'Description'], inOrder([...shared.values()]).map(optionRow))}`;

/** Puts the connection options last. */
function inOrder(options: readonly Option[]): readonly Option[] {
  const [first, last] = [false, true].map((is) =>
    options.filter(({ flag }) => isConnection(flag) === is),
  );
  return [...(first ?? []), ...(last ?? [])];
}

/** Lists a command's shared options in one sentence. */
function sharedText({ options }: Command): string {
  const names = options.filter(isShared).map(({ flag }) => flag);
  if (names.length === 0) return '';
  const connects = connection.every((flag) => names.includes(flag));
  const others = connects ? names.filter((name) => !connection.includes(name)) : names;
  const listed = others.map((name) => code(`--${name}`));
  const all = connects ? ['connection', ...listed] : listed;
  return ` [Shared options](#shared-options): ${all.join(', ')}.`;
}

const titleOf = ({ name, positionals }: Command): string => `cairn ${name} ${positionals}`.trim();

/**
 * Returns the options that are listed under this command instead of with the shared options. The
 * orderer name is omitted, because the command's heading already shows it.
 */
const ownOf = ({ options }: Command): Option[] =>
  options.filter((each) => !isShared(each) && each.description !== 'Name of the orderer');

interface Likeness {
  readonly twin: Command;
  readonly alike: readonly Option[];
}

/** Finds an earlier command that has most of the same options. */
function likenessOf(command: Command): Likeness | null {
  const found = shown.slice(0, shown.indexOf(command)).map((twin) => {
    const texts = new Set(ownOf(twin).map(textOf));
    return { twin, alike: ownOf(command).filter((each) => texts.has(textOf(each))) };
  });
  const [best] = found.sort((left, right) => right.alike.length - left.alike.length);
  return best !== undefined && best.alike.length > 1 ? best : null;
}

function likenessLine({ twin, alike }: Likeness): string {
  const anchor = titleOf(twin)
    .replace(/[^a-z -]/g, '')
    .replaceAll(' ', '-');
  const names = alike.map(({ flag }) => code(`--${flag}`)).join(', ');
  return `- ${names}: Same as for [${code(`cairn ${twin.name}`)}](#${anchor}).\n`;
}

function section(command: Command): string {
  const likeness = likenessOf(command);
  const own = ownOf(command).filter((option) => likeness?.alike.includes(option) !== true);
  const last = likeness === null ? '' : likenessLine(likeness);
  return `
## ${code(titleOf(command))}
${sentence(command.summary)}${sharedText(command)}
${own.map(optionLine).join('')}${last}`;
}

/** A command without options of its own needs only one line. */
const isPlain = (command: Command): boolean => ownOf(command).length === 0;

function plainLine({ examples, summary }: Command): string {
  const [example] = Object.keys(examples);
  return example === undefined ? '' : `${example.padEnd(58)} # ${summary}\n`;
}

export function cliPage(): string {
  const note = generatedNote("the commands' schemas in packages/cli/src");
  const sections = shown.filter((command) => !isPlain(command)).map(section);
  const others = shown.filter(isPlain).map(plainLine);
  const last = `\n## Other commands\n\n\`\`\`sh\n${others.join('')}\`\`\`\n`;
  return `${note}${introduction}${sharedSection}${sections.join('')}${last}`;
}
