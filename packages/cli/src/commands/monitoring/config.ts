/** `cairn config print`: prints settings and the source of each value. Secrets are omitted. */

import { hasLogin, localClusterDirectory } from '@cairn/client/internal';
import { type OrdererSetup, requireOrderer, setupInCluster, setupOfFile } from '@cairn/cluster';
import { settingsInUse } from '@cairn/daemon/config';
import { withoutSecrets } from '@cairn/transport';
import { z } from 'zod';
import { type Command, type CommandSession, defineCommand } from '../../framework/command.ts';
import { targetOf } from '../../framework/connection.ts';
import {
  argument,
  connectionOptionNames,
  connectionOptions,
  optionalOrdererArgument,
  optionalText,
  setting,
} from '../../framework/options.ts';
import { columns } from '../../terminal/present.ts';
import { paint } from '../../terminal/terminal.ts';

const schema = z.object({
  action: argument(
    z.enum(['print'], 'must be print; for the settings of a channel, use "cairn channel config"'),
    'Action: print',
  ),
  orderer: optionalOrdererArgument(
    "An orderer in the local cluster; default: print the CLI's own connection settings",
  ),
  config: setting(
    optionalText,
    'Read this orderer configuration file (YAML) instead of naming an orderer',
    { excludes: 'orderer', valueName: 'FILE' },
  ),
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

interface Value {
  readonly key: string;
  readonly value: unknown;
  /** `default`, `file`, a variable, a flag, or wherever the server or login was configured. */
  readonly from: string;
}

function ordererValues({ configFile, environment }: OrdererSetup): Value[] {
  return settingsInUse(configFile, environment).map(({ key, value, from, variable }) => ({
    key,
    value: key === 'nats.servers' ? (value as string[]).map(withoutSecrets) : value,
    from: from === 'environment' ? variable : from,
  }));
}

function connectionValues(input: Input, session: CommandSession): Value[] {
  const { servers, subjects, credentials, inboxPrefix, ...target } = targetOf(input, session);
  const originOf = (key: keyof Input, otherwise = 'default'): string => {
    if (input[key] === undefined) return otherwise;
    const { flag, variables, byDefault } = configCommand.options.find((each) => each.key === key)!;
    const value = String(input[key]);
    const variable = variables.find((name) => session.terminal.environment[name] === value);
    return variable ?? (value === byDefault ? 'default' : `--${flag}`);
  };
  const isUsualDirectory = input.dir === localClusterDirectory({});
  const { addressFrom, loginFrom } = target;
  const isInAddress = credentials.kind === 'none' && servers.some(hasLogin);
  const login = isInAddress ? 'password' : credentials.kind;
  const rows: [key: string, value: unknown, from: string | null][] = [
    ['dir', session.clusterDir.directory, isUsualDirectory ? null : originOf('dir')],
    ['server', servers.map(withoutSecrets), addressFrom],
    ['login', login, isInAddress ? addressFrom : loginFrom],
    ['user', subjects.user ?? undefined, originOf('user', loginFrom ?? undefined)],
    ['inboxPrefix', inboxPrefix, originOf('inboxPrefix')],
    ['prefix', input.prefix, originOf('prefix')],
    ['timeoutMs', input.timeoutMs, originOf('timeoutMs')],
  ];
  return rows.map(([key, value, from]) => ({ key, value, from: from ?? 'default' }));
}

function valuesOf(input: Input, session: CommandSession): Value[] {
  const { config, orderer } = input;
  const { clusterDir } = session;
  if (config !== undefined) return ordererValues(setupOfFile(config, session.terminal.environment));
  if (orderer === undefined) return connectionValues(input, session);
  requireOrderer(clusterDir, orderer);
  return ordererValues(setupInCluster(clusterDir, orderer));
}

const textOf = (value: unknown): string => [value ?? []].flat().join(', ') || '-';

export const configCommand: Command = defineCommand({
  name: 'config',
  summary: 'Print settings and where each value comes from',
  examples: {
    'cairn config print orderer1': "show an orderer's settings and their sources",
    'cairn config print --config /etc/cairn/orderer.yaml':
      'show a file with the environment variables of this shell applied',
    'cairn config print': 'show the NATS server and login that the CLI uses',
  },
  schema,
  modes: {
    'print <orderer>': [],
    'print --config': [],
    print: connectionOptionNames,
  },
  run: async (input, session) => {
    const json = valuesOf(input, session);
    const rows = json.map((it) => [it.key, paint('bold', textOf(it.value)), paint('dim', it.from)]);
    return { json, text: columns(rows) };
  },
});
