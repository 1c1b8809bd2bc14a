/** Generates `docs/reference/cli.md` from the same command definitions that `--help` uses. */
import {
  actionsOf,
  type Command,
  commands,
  describeOption,
  groupOptions,
  listConnectionOptions,
  type Option,
  optionsOfAction,
  syntaxOf,
} from '@cairn/cli';
import { code, generatedNote, sentence, table } from './markdown.ts';

const introduction = `# CLI reference

This page describes every \`cairn\` command and its options. If you work from a clone, first
[put the CLI on your PATH](../getting-started.md#install). For examples, add \`--help\` to a command or an action, as in
\`cairn channel create --help\`.

An option takes precedence over its environment variable. \`--json\` prints one object per line.
Progress messages go to standard error. Set \`NO_COLOR\` to disable colors.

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
| 130 | Interrupted. A write may still take effect, so follow the message. With \`--json\`, the error then has an \`outcome\`, and any known \`ids\` |
`;

function nameOf(option: Option): string {
  if (option.positional) return code(option.key);
  const long = code(syntaxOf(option));
  return option.alias === undefined ? long : `${code(`-${option.alias}`)}, ${long}`;
}

function optionRow(option: Option): string[] {
  const exceptions = Object.keys(option.descriptionByAction ?? {}).map(
    (action) => `For ${code(action)}: ${describeOption(option, action)}`,
  );
  const meaning = [describeOption(option), ...exceptions].map(sentence).join(' ');
  return [nameOf(option), option.variables.map(code).join(', '), meaning];
}

const optionTable = (options: readonly Option[]): string =>
  table(['Option', 'Environment variable', 'Description'], options.map(optionRow));

/** A command has few options of its own, so they are formatted as a list. */
function optionLine(option: Option): string {
  const [name, variables, meaning] = optionRow(option);
  return `- ${name}${variables === '' ? '' : ` (${variables})`}: ${meaning}\n`;
}

const shown = commands.filter(({ hidden }) => !hidden);

/** An option that at least this many commands share is described only once. */
const SHARED_BY = 4;
const uses = shown.flatMap((command) => groupOptions(command, command.options).general);
const useLines = uses.map(optionLine);

function isShared(option: Option): boolean {
  const line = optionLine(option);
  return !option.positional && useLines.filter((other) => other === line).length >= SHARED_BY;
}

const shared = new Map(uses.filter(isShared).map((option) => [option.flag, option]));

const sharedSections = `
## Shared options

Every command except \`help\` and \`completion\` accepts \`--dir\` and \`--json\`, unless its section says otherwise. Each
section lists the other shared options that the command accepts.

${optionTable([...shared.values()])}
### Connection options

In those lists, "connection" stands for all of the following options. \`cairn help connection\` prints them.

${optionTable(listConnectionOptions())}`;

/** Nearly all commands have these flags, so a section mentions them only if they are missing. */
const USUAL_FLAGS = ['dir', 'json'];

function missingFlagsNote(options: readonly Option[]): string {
  const missing = USUAL_FLAGS.filter((usual) => !options.some(({ flag }) => flag === usual));
  if (missing.length === 0) return '';
  return ` Has no ${missing.map((flag) => code(`--${flag}`)).join(' or ')} option.`;
}

function listFlags(options: readonly Option[], connects: boolean): string[] {
  const flags = options
    .filter(({ positional, flag }) => !positional && !USUAL_FLAGS.includes(flag))
    .map(({ flag }) => code(`--${flag}`));
  return [...flags, ...(connects ? ['connection'] : [])];
}

/** Lists the options of all actions once, so that the table shows how the actions differ. */
function actionTable(command: Command): string {
  const actions = actionsOf(command).map((action) => {
    const used = groupOptions(command, optionsOfAction(command, action.name, action.usage));
    return { ...action, flags: listFlags(used.general, used.connects) };
  });
  const isCommon = (flag: string) => actions.every(({ flags }) => flags.includes(flag));
  const common = actions[0]?.flags.filter(isCommon) ?? [];
  const rows = actions.map(({ usage, summary, flags }) => [
    code(`${command.name} ${usage}`),
    sentence(summary),
    flags.filter((flag) => !isCommon(flag)).join(', '),
  ]);
  const introduction =
    common.length === 0 ? '' : ` [Options](#shared-options) of every action: ${common.join(', ')}.`;
  return `${introduction}\n\n${table(['Action', 'Description', 'Other options'], rows)}\n`;
}

const titleOf = ({ name, positionals }: Command): string => `cairn ${name} ${positionals}`.trim();

/** A shorter description is easier to repeat than to look up. */
const REPEATED_LENGTH_MAX = 60;

/** Returns the earlier command whose section has the same description of an option, if any. */
function findEarlier(command: Command, option: Option): Command | undefined {
  if (option.positional || describeOption(option).length <= REPEATED_LENGTH_MAX) return undefined;
  const line = optionLine(option);
  return shown
    .slice(0, shown.indexOf(command))
    .find(({ options }) => options.some((other) => optionLine(other) === line));
}

function optionList(command: Command, options: readonly Option[]): string {
  const owners = options.map((option) => findEarlier(command, option));
  const ownedBy = (owner: Command | undefined) => options.filter((_, at) => owners[at] === owner);
  const references = [...new Set(owners)]
    .filter((owner) => owner !== undefined)
    .map((owner) => {
      const anchor = titleOf(owner)
        .replace(/[^\w -]/g, '')
        .replaceAll(' ', '-');
      const flags = listFlags(ownedBy(owner), false).join(', ');
      return `- ${flags}: As for [${code(`cairn ${owner.name}`)}](#${anchor}).\n`;
    });
  return [...ownedBy(undefined).map(optionLine), ...references].join('');
}

/** The table of actions lists the values of these arguments. */
const selectsAction = ({ positional, key }: Option): boolean =>
  positional === true && ['action', 'step'].includes(key);

/** The heading already shows such an argument, and its description would only repeat the name. */
const isSelfExplanatory = (option: Option): boolean =>
  option.positional === true && optionLine(option).endsWith(`: Name of the ${option.key}.\n`);

function section(command: Command): string {
  const { connects, general, groups } = groupOptions(command, command.options);
  const hasActions = actionsOf(command).length > 0;
  const sharedFlags = listFlags(general.filter(isShared), connects).join(', ');
  const sharedText =
    sharedFlags === '' ? '\n' : ` [Shared options](#shared-options): ${sharedFlags}.\n`;
  const own = general.filter(
    (each) => !isShared(each) && !isSelfExplanatory(each) && !(hasActions && selectsAction(each)),
  );
  return [
    `\n## ${code(titleOf(command))}\n`,
    sentence(command.summary),
    missingFlagsNote(command.options),
    hasActions ? actionTable(command) : sharedText,
    optionList(command, own),
    ...groups.map(({ title, options }) => `\n${title}:\n${optionList(command, options)}`),
  ].join('');
}

/** The parser handles these two commands itself, so they have no definitions. */
const builtInSections = `
## \`cairn help [command] [action]\`
Print the options and examples of a command or an action, as \`-h\` and \`--help\` do.

## \`cairn completion [bash|zsh]\`
Print a script that completes commands, options, and the names of local channels and orderers. Add it to \`~/.bashrc\`, or to
\`~/.zshrc\` after \`compinit\`, or save it as \`_cairn\` in a directory of zsh's \`fpath\`.
`;

export function cliPage(): string {
  const note = generatedNote("the commands' schemas in packages/cli/src");
  return [note, introduction, sharedSections, ...shown.map(section), builtInSections].join('');
}
