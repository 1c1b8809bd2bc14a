/** Option builders, and the options that several commands share. */
import { isAbsolute } from 'node:path';
import { localClusterDirectory, targetVariables } from '@cairn/client/internal';
import { administratorName, defaultPortBases } from '@cairn/cluster';
import { hostNamesSchema } from '@cairn/http/settings';
import { nameSchema } from '@cairn/toolkit';
import { z } from 'zod';
import type { OptionMeta } from './command.ts';

/** Defines an option that by default can be set only on the command line. */
export const option = <Schema extends z.ZodType>(
  schema: Schema,
  description: string,
  more: OptionMeta = {},
): Schema => schema.meta({ variables: [], ...more, description });

/** Defines an option that can also be set with the environment variable `CAIRN_<NAME>`. */
export const setting = <Schema extends z.ZodType>(
  schema: Schema,
  description: string,
  more: OptionMeta = {},
): Schema => schema.meta({ ...more, description });

/** Defines a positional argument. */
export const argument = <Schema extends z.ZodType>(
  schema: Schema,
  description: string,
  more: OptionMeta = {},
): Schema => option(schema, description, { ...more, positional: true });

export const optionalText = z.string().min(1).optional();

export const text = (description: string, more?: OptionMeta) =>
  option(optionalText, description, more);

/** A colon before the first slash, as in scp and rclone, unless it belongs to a date and time. */
const REMOTE_PATH = /^(?![^/:]*\d{4}-?\d\d-?\d\d[T _-]\d\d:\d\d)[^/]*:/;

/** Returns why a value is not meant as a local directory, with the remedy, or null. */
function whyNotLocal(path: string): string | null {
  const literal = `For a local directory with this name, write ./${path}`;
  if (/^[a-z][a-z\d+.-]*:\/\//i.test(path))
    return 'must be a directory, not a URL. To write to a bucket or a share, mount it first';
  if (path === '-') return `must be a directory, not standard output. ${literal}`;
  if (path.startsWith('~'))
    return `starts with a "~" that the shell did not expand. Use $HOME or the full path. ${literal}`;
  if (REMOTE_PATH.test(path) && !isAbsolute(path))
    return `must be a directory on this machine, not HOST:PATH. Mount the remote directory first, or copy the files afterward. ${literal}`;
  return null;
}

/** A directory that a command writes to. Other tools accept targets that would become odd local names. */
export const outputDirectory = z
  .string()
  .min(1)
  .superRefine((path, context) => {
    const problem = whyNotLocal(path);
    if (problem !== null) context.addIssue(problem);
  });

/** A file whose content the command submits. A second file must not silently replace the first. */
export const inputFile = (description: string, more?: OptionMeta) =>
  text(description, { ...more, once: true, valueName: 'FILE' });

export const toggle = (description: string, more?: OptionMeta) =>
  option(z.boolean().default(false), description, more);

export const fullCheckOption = toggle(
  'Check every page of the data file before starting, and repair any damage',
);

export const wholeNumber = (min: number, max = Number.MAX_SAFE_INTEGER) =>
  z.number().int().min(min).max(max);

/** Accepts one of `words` or a block number. */
export const blockName = <Word extends string>(...words: readonly Word[]) =>
  z
    .string()
    .regex(
      new RegExp(`^(${words.join('|')}|0|[1-9][0-9]{0,14})$`),
      `must be ${words.join(', ')} or a non-negative integer`,
    )
    .transform((text): Word | number => words.find((word) => word === text) ?? Number(text));

/** A non-empty, comma-separated list. */
export const list = z
  .string()
  .transform((given) =>
    given
      .split(',')
      .map((each) => each.trim())
      .filter((each) => each !== ''),
  )
  .refine(({ length }) => length > 0, { error: 'is empty' });

/** A list of channel or orderer names. */
export const names = list.pipe(z.array(nameSchema));

export const httpAddress = z.url({
  protocol: /^https?$/,
  error: 'must be an http or https URL',
});

export const dirDefault = './.cairn';

/** For commands that need an existing cluster. */
export const dirOption = setting(
  outputDirectory.default(() => localClusterDirectory({})),
  'Cluster directory; default: .cairn in the current directory or the nearest parent',
);

/** For commands that may create a cluster. */
export const newDirOption = setting(outputDirectory.default(dirDefault), 'Cluster directory');

export const jsonOption = toggle('Print only JSON on standard output');

export const commonOptions = { dir: dirOption, json: jsonOption };

const prefixSchema = z.string().regex(/^[A-Za-z0-9_-]{1,64}$/, 'must be one NATS subject token');

/** For commands that change the NATS permissions of a cluster directory. */
export const clusterPrefixOption = setting(
  prefixSchema.optional(),
  'First token of every subject; default: cairn. An existing cluster keeps its own prefix',
);

/** No application can be named "admin", but the administrator's login is. */
const userSchema = z.string().superRefine((name, context) => {
  if (name === administratorName) return;
  for (const { message } of nameSchema.safeParse(name).error?.issues ?? [])
    context.addIssue(message);
});

const serversSchema = z
  .string()
  .regex(
    /^\s*(?:(?:nats|tls):\/\/)?[^\s,/]+\/?(?:\s*,\s*(?:(?:nats|tls):\/\/)?[^\s,/]+\/?)*\s*$/,
    'must be NATS addresses like nats://127.0.0.1:4222, separated by commas',
  );

export const connectionOptions = {
  ...commonOptions,
  server: option(
    serversSchema.optional(),
    'Comma-separated NATS servers; default: the local cluster',
    { alias: 's', variables: targetVariables.servers, valueName: 'URLS' },
  ),
  creds: text('NATS .creds file', { variables: targetVariables.creds, valueName: 'FILE' }),
  nkey: text('File with a NATS user seed', {
    variables: targetVariables.nkey,
    excludes: 'creds',
    valueName: 'FILE',
  }),
  context: text('nats CLI context to use (~/.config/nats/context)', {
    variables: targetVariables.context,
    valueName: 'NAME',
  }),
  user: setting(
    userSchema.optional(),
    "NATS user for request subjects; also selects that user's seed in --dir",
    { valueName: 'NAME' },
  ),
  inboxPrefix: setting(
    z.string().regex(/^\S+$/, 'must be a NATS subject without spaces').optional(),
    'Inbox prefix that the server allows for this user',
  ),
  tlsCaFile: text('CA certificates for the NATS servers (PEM file)', {
    variables: targetVariables.caFile,
  }),
  tlsCertFile: text('Client certificate for NATS (PEM file)', {
    variables: targetVariables.certFile,
  }),
  tlsKeyFile: text('Private key for the client certificate (PEM file)', {
    variables: targetVariables.keyFile,
  }),
  tlsHandshakeFirst: option(
    z.boolean().optional(),
    'Start with the TLS handshake, for NATS servers that set handshake_first',
    { variables: ['CAIRN_NATS_TLS_HANDSHAKE_FIRST'] },
  ),
  prefix: setting(prefixSchema.default('cairn'), 'First token of every subject'),
  timeoutMs: setting(wholeNumber(1, 600_000).default(10_000), 'Timeout in milliseconds'),
};

/** The options that a mode uses if it connects to NATS. */
export const connectionOptionNames = Object.keys(connectionOptions).filter(
  (key) => !(key in commonOptions),
) as (keyof typeof connectionOptions)[];

const channelMeta: OptionMeta = { alias: 'c', words: 'channels' };

export const channelOption = setting(nameSchema, 'Channel', channelMeta);

export const optionalChannelOption = setting(nameSchema.optional(), 'Channel', channelMeta);

export const stateOption = text(
  'Trusted state file from "cairn channel info --state"; keys that were replaced before this state are not trusted',
  { valueName: 'FILE' },
);

const port = (description: string) => setting(wholeNumber(0, 65_000).optional(), description);

/** Options that determine the layout of a local cluster. */
export const clusterOptions = {
  ...commonOptions,
  dir: newDirOption,
  orderers: setting(wholeNumber(1, 99).optional(), 'Number of orderers; default 5'),
  natsPort: port(`NATS port; 0 picks a free port; default ${defaultPortBases.natsPort}`),
  httpPort: port(
    `Base HTTP port: orderer i listens on base + i; 0 picks free ports; default ${defaultPortBases.httpPort}`,
  ),
  operationsPort: port(
    `Base port for the operations listeners; 0 picks free ports; default ${defaultPortBases.operationsPort}`,
  ),
  channelsDir: setting(
    optionalText,
    'Directory of channel definitions (*.yaml); a new cluster uses ./channels if it exists, or else creates one channel; an existing cluster keeps its directory',
  ),
};

/** For machines that have neither nats-server nor a package manager that provides it. */
export const natsDownloadOptions = {
  natsDownloadUrl: setting(
    httpAddress.optional(),
    'URL of a .tar.gz to download nats-server from if it is missing; default: GitHub',
  ),
  natsDownloadSha256: setting(
    z
      .string()
      .regex(/^[0-9a-fA-F]{64}$/, 'must be 64 hexadecimal digits')
      .optional(),
    'SHA-256 of that download; default: the checksum of the pinned release',
  ),
};

export const ordererArgument = argument(nameSchema, 'Name of the orderer', { words: 'orderers' });

export const optionalOrdererArgument = (description: string) =>
  argument(z.string().optional(), description, { words: 'orderers' });

export const hostsOption = setting(
  list.pipe(hostNamesSchema).optional(),
  'Comma-separated host names to accept in addition to localhost',
);

export const operationsHostOption = setting(
  z.string().min(1).default('127.0.0.1'),
  'Address to listen on for --operations-port',
);

export const overwriteOption = toggle(
  'Discard what the cluster directory lacks: edits on a machine, a newer deployment, or a NATS server that Cairn did not set up',
);

export const offlineDirOption = (description: string) =>
  option(outputDirectory.optional(), description, { valueName: 'DIR' });
