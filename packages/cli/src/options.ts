/**
 * The options that several commands share, each defined once.
 */
import { localClusterDirectory, targetVariables } from '@cairn/client';
import { administratorName, defaultPortBases } from '@cairn/cluster';
import { nameSchema } from '@cairn/orderer/settings';
import { z } from 'zod';
import type { OptionMeta } from './command.ts';

/** An option that is typed: what the command line shows of the value. */
export const option = <Schema extends z.ZodType>(
  schema: Schema,
  description: string,
  more: OptionMeta = {},
): Schema => schema.meta({ variables: [], ...more, description });

/** An option that can also be set for many commands, with the variable `CAIRN_` and its name. */
export const setting = <Schema extends z.ZodType>(
  schema: Schema,
  description: string,
  more: OptionMeta = {},
): Schema => schema.meta({ ...more, description });

export const optionalText = z.string().min(1).optional();

export const text = (description: string, more?: OptionMeta) =>
  option(optionalText, description, more);

export const toggle = (description: string, more?: OptionMeta) =>
  option(z.boolean().default(false), description, more);

export const wholeNumber = (min: number, max = Number.MAX_SAFE_INTEGER) =>
  z.number().int().min(min).max(max);

/** One of these words, or the number of a block. */
export const blockName = <Word extends string>(...words: readonly Word[]) =>
  z
    .string()
    .regex(
      new RegExp(`^(${words.join('|')}|0|[1-9][0-9]{0,14})$`),
      `must be ${words.join(', ')} or a number from 0`,
    )
    .transform((text): Word | number => words.find((word) => word === text) ?? Number(text));

/** Texts with commas between; at least one. */
export const list = z
  .string()
  .transform((given) =>
    given
      .split(',')
      .map((each) => each.trim())
      .filter((each) => each !== ''),
  )
  .refine(({ length }) => length > 0, { error: 'is empty' });

/** Of channels or orderers. */
export const names = list.pipe(z.array(nameSchema));

export const httpAddress = z.url({
  protocol: /^https?$/,
  error: 'must be an http or https address',
});

export const dirDefault = './.cairn';

/** For commands that need an existing cluster. */
export const dirOption = setting(
  z
    .string()
    .min(1)
    .default(() => localClusterDirectory({})),
  'State directory of the local cluster; default ./.cairn, also in a directory above',
);

/** For commands that may create a cluster. */
export const newDirOption = setting(
  z.string().min(1).default(dirDefault),
  'State directory of the local cluster',
);

export const jsonOption = toggle('Print only JSON on standard output');

export const commonOptions = { dir: dirOption, json: jsonOption };

/** "admin" is a reserved word, because it stands in subjects. */
const userSchema = z
  .string()
  .refine((name) => name !== administratorName, {
    error: `names an application's user; the administrator logs in with --nkey ${dirDefault}/keys/${administratorName}.nk`,
    abort: true,
  })
  .pipe(nameSchema);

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
    'NATS servers, separated by commas; default: the local cluster',
    { alias: 's', variables: targetVariables.servers },
  ),
  creds: text('NATS .creds file', { variables: targetVariables.creds }),
  nkey: text('File with a NATS user seed', { variables: targetVariables.nkey }),
  context: text('Context of the nats tool (~/.config/nats/context)', {
    variables: targetVariables.context,
  }),
  user: setting(
    userSchema.optional(),
    'NATS user for request subjects; its seed in --dir is used too',
  ),
  inboxPrefix: setting(optionalText, 'Inbox prefix that the server allows for this user'),
  tlsCaFile: text('Authorities for the certificates of the NATS servers (PEM file)', {
    variables: targetVariables.caFile,
  }),
  tlsCertFile: text('Certificate of this client for NATS (PEM file)', {
    variables: targetVariables.certFile,
  }),
  tlsKeyFile: text('Key of this certificate (PEM file)', { variables: targetVariables.keyFile }),
  prefix: setting(
    z
      .string()
      .regex(/^[A-Za-z0-9_-]{1,64}$/, 'must be one NATS subject token')
      .default('cairn'),
    'First token of every subject',
  ),
  timeoutMs: setting(wholeNumber(1, 600_000).default(10_000), 'Timeout in milliseconds'),
};

const channelMeta: OptionMeta = { alias: 'c', words: 'channels' };

export const channelOption = setting(nameSchema, 'Channel', channelMeta);

export const optionalChannelOption = setting(nameSchema.optional(), 'Channel', channelMeta);

export const stateOption = text(
  'State that the reader has: the file that "cairn channel info --state" wrote. Keys replaced before it prove nothing',
);

const port = (description: string) => setting(wholeNumber(0, 65_000).optional(), description);

/** Options that decide the layout of a local cluster. */
export const clusterOptions = {
  ...commonOptions,
  dir: newDirOption,
  orderers: setting(wholeNumber(1, 99).optional(), 'Number of orderers; default 5'),
  natsPort: port(`Port of NATS; 0 = any free; default ${defaultPortBases.natsPort}`),
  httpPort: port(
    `Base: orderer i serves HTTP on base + i; 0 = any free; default ${defaultPortBases.httpPort}`,
  ),
  operationsPort: port(
    `Base of the operations listeners; 0 = any free; default ${defaultPortBases.operationsPort}`,
  ),
  channelsDir: setting(
    optionalText,
    'Channel definitions (*.yaml); at first ./channels, otherwise one channel',
  ),
};

/** For a machine that has no nats-server and no package manager that installs it. */
export const natsDownloadOptions = {
  natsDownloadUrl: setting(
    httpAddress.optional(),
    'Archive (.tar.gz) to take a missing nats-server from; default GitHub',
  ),
  natsDownloadSha256: setting(
    z
      .string()
      .regex(/^[0-9a-fA-F]{64}$/, 'must be 64 hexadecimal digits')
      .optional(),
    'SHA-256 of that archive; default: of the pinned release',
  ),
};

export const ordererPositional = option(nameSchema, 'Name of the orderer', {
  words: 'orderers',
  positional: true,
});
