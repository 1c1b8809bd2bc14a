/**
 * The schema of an orderer's configuration. It defines the YAML file, the `CAIRN_*` environment
 * variables and the defaults.
 *
 * Every key has a corresponding variable: `http.port` is CAIRN_HTTP_PORT, and
 * `limits.queueBytesMax` is CAIRN_LIMITS_QUEUE_BYTES_MAX. Lists are comma-separated. Variables
 * override the file, and the file overrides the defaults. Unknown keys are rejected, so that a
 * misspelled limit is never silently ignored.
 */
import { hostNamesSchema, listenerSchema } from '@cairn/http/settings';
import { checkPublicKey, decodeKey, LedgerError } from '@cairn/ledger';
import { nameSchema } from '@cairn/toolkit';
import { SITE_PATTERN } from '@cairn/transport';
import { z } from 'zod';

const subjectTokenSchema = z
  .string()
  .regex(/^[A-Za-z0-9_-]{1,64}$/, 'must be one NATS subject token (letters, digits, "_", "-")');

/** A file or directory path, which may be relative to the configuration file's directory. */
const path = () => z.string().min(1).meta({ isPath: true });

const optionalPath = (description: string) => path().optional().describe(description);

const count = (defaultValue: number, most: number) =>
  z.number().int().min(1).max(most).default(defaultValue);

const MEBIBYTE = 1024 * 1024;

const limitsSchema = z
  .strictObject({
    queueTransactionsMax: count(50_000, 1_000_000).describe(
      'Maximum number of transactions per channel that are waiting for a block. Each user gets an equal share. Further submissions are rejected with OVERLOADED or THROTTLED.',
    ),
    queueBytesMax: count(64 * MEBIBYTE, 1024 * MEBIBYTE).describe(
      'Maximum total size in bytes of the waiting transactions of a channel. Each user gets an equal share.',
    ),
    blocksInFlightMax: count(64, 256).describe(
      'Maximum number of proposed but uncommitted blocks per channel.',
    ),
    bytesInFlightMax: count(16 * MEBIBYTE, 256 * MEBIBYTE).describe(
      'Maximum total size in bytes of proposed but uncommitted blocks per channel. One block is always allowed.',
    ),
    diskReserveBytes: count(64 * MEBIBYTE, 1024 * 1024 * MEBIBYTE).describe(
      'Disk space in bytes to keep free. Below this reserve, submissions are rejected with DISK_FULL, and reads continue.',
    ),
    deliverStreamsMax: count(1_000, 100_000).describe(
      'Maximum number of concurrent block streams across all channels. Each user gets an equal share.',
    ),
  })
  .prefault({});

export const logLevels = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'] as const;

const logSchema = z
  .strictObject({
    level: z
      .enum(logLevels)
      .default('info')
      .describe(
        'Lowest severity that is logged. An election message that recurs during an outage is logged three times, and then only at `debug`, with one summary per minute for all channels.',
      ),
    file: optionalPath(
      'Path of the log file, or `-` for standard output (the default). SIGHUP reopens the file.',
    ),
    fileBytesMax: z
      .number()
      .int()
      .min(65_536)
      .optional()
      .describe(
        'Size in bytes at which the log file is rotated to FILE.1, replacing any previous FILE.1. Default: no rotation.',
      ),
  })
  .prefault({});

/**
 * Archive URLs may not contain credentials or a query, which would leak secrets into logs and into
 * the configuration file.
 */
const ARCHIVE_ADDRESS = /^https?:\/\/[^\s/?#@]+(\/[^\s?#]*)?$/;
const archiveSchema = z
  .string()
  .refine(
    (address) => ARCHIVE_ADDRESS.test(address) && URL.canParse(address),
    'must be addresses such as https://archive.example.com/cairn',
  );

const KEEP_FORMAT_RULE = 'must be a number of days or hours, such as 30d or 12h';
const HOUR_MS = 3_600_000;

/** Converts a duration such as `30d` or `12h` to milliseconds. */
export function keepMsOf(keep: string): number {
  return Number(keep.slice(0, -1)) * (keep.endsWith('d') ? 24 * HOUR_MS : HOUR_MS);
}

const operatorSchema = z.string().refine((text) => {
  const key = decodeKey(text);
  return !(key instanceof LedgerError) && checkPublicKey(key) === null;
}, 'must be public signing keys (U...)');

const ordererFields = z.strictObject({
  name: nameSchema.describe(
    'Name of this orderer, as listed in the configuration of its channels.',
  ),
  directory: path().describe(
    'Path of the data directory. Only one process may use it. Never share it or copy it by hand.',
  ),
  fullCheck: z
    .boolean()
    .optional()
    .describe(
      'Check every page of the data file at startup, however the previous run ended, and repair any damage. Remove the setting afterward, because each start then reads the whole file. Default: false.',
    ),
  trustDiskSync: z
    .boolean()
    .optional()
    .describe(
      'Check only the newest pages of the data file after a power cut too, so that a large ledger starts in seconds. Set it only if the disk never loses a synced write, because that check can miss such a loss. Default: false.',
    ),
  site: z
    .string()
    .regex(SITE_PATTERN, 'must be up to 63 letters, digits, ".", "_" or "-", such as eu-west-1a')
    .optional()
    .describe(
      'Name of the data center or zone in which this orderer runs. `--replicas` spreads voters over sites, and `cairn doctor` checks that a channel survives the loss of any one site.',
    ),
  prefix: subjectTokenSchema.default('cairn').describe('First token of every NATS subject.'),
  nats: z.strictObject({
    servers: z
      .array(z.string().min(1))
      .min(1)
      .describe(
        'NATS server URLs, such as nats://127.0.0.1:4222. Use tls:// to require TLS. The orderer prefers the first server on its own machine, or else a random one.',
      ),
    credentialsFile: optionalPath(
      'Path of a NATS .creds file, which is used instead of the login seed.',
    ),
    tls: z
      .strictObject({
        caFile: optionalPath('Path of the CA certificates used to verify the NATS servers.'),
        certFile: optionalPath('Path of the client certificate, if the NATS servers require one.'),
        keyFile: optionalPath('Path of the private key of the client certificate.'),
        handshakeFirst: z
          .boolean()
          .optional()
          .describe('Start with the TLS handshake, for NATS servers that set handshake_first.'),
      })
      .optional(),
  }),
  keys: z.strictObject({
    loginSeedFile: optionalPath(
      'Path of the seed of the key that authenticates to NATS. This key signs nothing else.',
    ),
    signingSeedFile: path().describe('Path of the seed of the key that signs blocks.'),
  }),
  operators: z
    .array(operatorSchema, 'must be a list of public signing keys, such as [UABC...]')
    .min(1, 'must list at least one key, or be omitted')
    .optional()
    .describe(
      'Public signing keys (not login keys) of the owners of this orderer. If set, only they can drain it, back it up, or make it join, leave or recover a channel. Default: any administrator login can, but downloading a backup also needs the signature of an administrator of all channels.',
    ),
  channels: z
    .array(
      z.strictObject({
        name: nameSchema.describe('Name of the channel, as recorded in its genesis block.'),
        genesis: path().describe('Path of the genesis block of the channel.'),
      }),
    )
    .refine(
      (channels) => new Set(channels.map(({ name }) => name)).size === channels.length,
      'lists a channel twice',
    )
    .default([])
    .describe(
      'Genesis blocks that the channels on this orderer must match. Listing a channel here does not create it.',
    ),
  archive: z
    .array(archiveSchema, 'must be a list, such as [https://archive.example.com/cairn]')
    .default([])
    .describe(
      'HTTP or HTTPS URLs of archives written by `cairn archive`. The orderer reads pruned blocks from these archives.',
    ),
  keep: z
    .string(KEEP_FORMAT_RULE)
    .regex(/^[1-9][0-9]{0,4}[dh]$/, KEEP_FORMAT_RULE)
    .optional()
    .describe(
      'How long to keep blocks on this disk, such as `30d` or `12h`. Older blocks are pruned after they have been read back from every archive. Default: forever.',
    ),
  hosts: hostNamesSchema
    .default([])
    .describe(
      'Host names that both HTTP listeners accept in addition to localhost, IP addresses and the name of the orderer. `*.example.com` matches every subdomain of example.com.',
    ),
  http: listenerSchema(8080)
    .extend({
      usersFile: optionalPath(
        'Path of the REST API users file written by `cairn user add --http`. Changes to the file take effect immediately. Default: `DIR/http-users.json`, if the configuration file is in `DIR/orderers`, and `DIR` has a token file or `cluster.json` at startup. Otherwise, no token is required.',
      ),
      tls: z
        .strictObject({
          certFile: path().describe(
            'Path of the certificate chain (PEM). If the optional `http.tls` is set, the REST API and the console use only HTTPS. A renewed certificate is served within 10 seconds.',
          ),
          keyFile: path().describe('Path of the private key of the HTTPS certificate (PEM).'),
        })
        .optional(),
      accessLog: z
        .strictObject({
          file: path().describe(
            'Path of the access log, which records submissions and denied requests, or `-` for standard output. SIGHUP reopens the file. Without `http.accessLog`, there is no access log.',
          ),
          reads: z.boolean().optional().describe('Also record reads in the access log.'),
        })
        .optional(),
    })
    .prefault({}),
  operations: listenerSchema(9100).prefault({}),
  limits: limitsSchema,
  log: logSchema,
});

export const ordererFileSchema = ordererFields.refine(
  ({ keep, archive }) => keep === undefined || archive.length > 0,
  { path: ['keep'], message: 'requires an "archive" from which pruned blocks can be read' },
);

export type OrdererConfig = z.output<typeof ordererFileSchema>;

type LeafKind = 'text' | 'path' | 'number' | 'boolean' | 'list';

/** A setting that an environment variable can override, with its path in the file and its type. */
export interface Setting {
  readonly path: readonly string[];
  readonly variable: string;
  readonly kind: LeafKind;
}

/** Returns the inner schema, without default and `optional` wrappers. */
export function unwrapSchema(schema: z.ZodType): z.ZodType {
  const isWrapper =
    schema instanceof z.ZodDefault ||
    schema instanceof z.ZodPrefault ||
    schema instanceof z.ZodOptional;
  return isWrapper ? unwrapSchema(schema.unwrap() as z.ZodType) : schema;
}

function leafKind(schema: z.ZodType): LeafKind | null {
  if (schema instanceof z.ZodNumber) return 'number';
  if (schema instanceof z.ZodBoolean) return 'boolean';
  if (schema instanceof z.ZodArray) return schema.element instanceof z.ZodString ? 'list' : null;
  return schema.meta()?.isPath === true ? 'path' : 'text';
}

export function variableName(path: readonly string[]): string {
  const words = path.map((key) => key.replace(/[A-Z]/g, (letter) => `_${letter}`));
  return `CAIRN_${words.join('_').toUpperCase()}`;
}

function settingsOf(schema: z.ZodType, path: readonly string[]): Setting[] {
  const inner = unwrapSchema(schema);
  if (inner instanceof z.ZodObject) {
    const shape = inner.shape as Record<string, z.ZodType>;
    return Object.entries(shape).flatMap(([key, value]) => settingsOf(value, [...path, key]));
  }
  const kind = leafKind(inner);
  return kind === null ? [] : [{ path, variable: variableName(path), kind }];
}

/** Every setting that has an environment variable. `channels` can be set only in the file. */
export const ordererSettings: readonly Setting[] = settingsOf(ordererFileSchema, []);
