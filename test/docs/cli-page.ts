/** `docs/reference/cli.md`: what `--help` says of every command, from the commands themselves. */
import { type Command, commands, type Option } from '@cairn/cli';
import { code, generatedNote, sentence, table } from './markdown.ts';

const introduction = `# The command \`cairn\`

In a clone, first put the command [on the PATH](../getting-started.md#install). \`cairn COMMAND --help\` prints examples, too.
\`cairn completion\` prints a script that completes commands and channel names in bash or zsh.

An option overrides its variable. \`--json\` prints only JSON on standard output, one object per line if there are several.
Progress goes to standard error. \`NO_COLOR\` turns colours off.

Exit codes: 0 done, 1 refused, 2 usage, 3 not found, 4 unavailable, 5 verification failed, 130 interrupted.

The NATS address comes from \`--server\`, \`CAIRN_NATS_URL\`, \`NATS_URL\`, the address of \`--context\`, \`cluster.json\` of the local cluster, in
that order. The credentials come from \`--creds\`, \`--nkey\`, \`--context\`, or the client key of the local cluster.
`;

function nameOf({ flag, alias, kind }: Option): string {
  const long = kind === 'boolean' ? `--${flag}` : `--${flag} <${kind}>`;
  return alias === undefined ? code(long) : `${code(`-${alias}`)}, ${code(long)}`;
}

function optionRow(option: Option): string[] {
  const name = option.positional ? code(option.key) : nameOf(option);
  return [name, option.variables.map(code).join(', '), sentence(option.description ?? '')];
}

/** The options of one command are few, so they are a list. */
function optionLine(option: Option): string {
  const [name, variables, meaning] = optionRow(option);
  return `- ${name}${variables === '' ? '' : ` (${variables})`}: ${meaning}\n`;
}

const shown = commands.filter(({ hidden }) => !hidden);
const textOf = (option: Option): string => optionRow(option).join('\n');

/** An option that so many commands have is described once. */
const SHARED_BY = 4;
const uses = shown.flatMap(({ options }) => options.map(textOf));
const isShared = (option: Option): boolean =>
  !option.positional && uses.filter((text) => text === textOf(option)).length >= SHARED_BY;
const shared = new Map(
  shown.flatMap(({ options }) => options.filter(isShared)).map((each) => [each.flag, each]),
);
const isConnection = (flag: string): boolean =>
  !['json', 'dir', 'channel', 'sign-with', 'dry-run', 'out', 'state'].includes(flag);
/** What every command that connects to NATS has. */
const connection = ['dir', ...[...shared.keys()].filter(isConnection)];

const sharedSection = `
## Shared options

Each command lists those that it has. "Connection" stands for \`--dir\` and all options from \`--server\` on.

${table(['option', 'variables', 'meaning'], inOrder([...shared.values()]).map(optionRow))}`;

/** Those for the connection last. */
function inOrder(options: readonly Option[]): readonly Option[] {
  const [first, last] = [false, true].map((is) =>
    options.filter(({ flag }) => isConnection(flag) === is),
  );
  return [...(first ?? []), ...(last ?? [])];
}

/** The shared options of a command, as a sentence. */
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

/** What only this command has, or a few. An argument that the title describes is left out. */
const ownOf = ({ options }: Command): Option[] =>
  options.filter((each) => !isShared(each) && each.description !== 'Name of the orderer');

interface Likeness {
  readonly twin: Command;
  readonly alike: readonly Option[];
}

/** The earlier command that has most of these options, too. */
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
  return `- ${names}: as for [${code(`cairn ${twin.name}`)}](#${anchor}).\n`;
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

/** What has no options of its own needs one line. */
const isPlain = (command: Command): boolean => ownOf(command).length === 0;

function plainLine({ examples: [example], summary }: Command): string {
  return example === undefined ? '' : `${example[0].padEnd(58)} # ${summary}\n`;
}

export function cliPage(): string {
  const note = generatedNote("the commands' schemas in packages/cli/src");
  const sections = shown.filter((command) => !isPlain(command)).map(section);
  const others = shown.filter(isPlain).map(plainLine);
  const last = `\n## Other commands\n\n\`\`\`sh\n${others.join('')}\`\`\`\n`;
  return `${note}${introduction}${sharedSection}${sections.join('')}${last}`;
}
