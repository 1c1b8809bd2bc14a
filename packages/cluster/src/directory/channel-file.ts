/**
 * Reads channel definitions (`channels/*.yaml`). A definition is used once, to create the channel's
 * genesis block. The schema is the only description of the format. The ledger checks which
 * combinations of settings are valid.
 */
import { existsSync } from 'node:fs';
import { basename, extname, join } from 'node:path';
import {
  type BatchConfig,
  type NumericSection,
  numericSettings,
  type RaftConfig,
} from '@cairn/ledger';
import { exitCodes } from '@cairn/platform';
import {
  CommandError,
  linesOfValues,
  listFileStems,
  nameSchema,
  parseYamlFile,
  readTextOrFail,
} from '@cairn/toolkit';
import { z } from 'zod';

const positive = z.number().int().min(1);

function sectionSchema<Section>(rows: NumericSection): z.ZodType<Section> {
  const fields = Object.entries(rows).map(([name, { byDefault, description }]) => {
    const schema = byDefault === undefined ? positive.exactOptional() : positive.default(byDefault);
    return [name, schema.describe(description)];
  });
  return z.strictObject(Object.fromEntries(fields)).prefault({}) as z.ZodType<Section>;
}

export const keySchema = z.string().regex(/^U[A-Z2-7]{55}$/, 'must be a public signing key (U...)');

const writerSchema = z
  .string()
  .regex(/^(U[A-Z2-7]{55}|[a-z][a-z0-9-]{0,62})$/, 'must be a name or a public signing key (U...)');

const memberSchema = z.union([
  nameSchema,
  z.strictObject({
    name: nameSchema,
    role: z
      .enum(['voter', 'learner'])
      .default('voter')
      .describe('A learner receives the log but has no vote.'),
    key: keySchema
      .optional()
      .describe('Public signing key. Not needed for orderers created in this cluster directory.'),
  }),
]);

const channelFileSchema = z.strictObject({
  channel: nameSchema.describe('Name of the channel. It must match the file name.'),
  description: z
    .string()
    .optional()
    .describe('A free-form comment. It is not stored in the genesis block.'),
  members: z
    .union([z.literal('all'), z.array(memberSchema).min(1)], {
      error: ({ input }) =>
        Array.isArray(input) ? undefined : 'must be all, or a list such as [orderer1, orderer2]',
    })
    .default('all')
    .describe(
      'Either "all" for every orderer of the cluster, or a list of names or {name, role, key} objects.',
    ),
  batch: sectionSchema<BatchConfig>(numericSettings.batch).describe('Rules for cutting blocks.'),
  raft: sectionSchema<RaftConfig>(numericSettings.raft).describe(
    'Heartbeats and election timeout.',
  ),
  policies: z
    .strictObject({
      admins: z
        .strictObject({
          keys: z.array(keySchema).min(1).describe('Public signing keys of administrators.'),
          required: positive
            .default(1)
            .describe('Number of administrators who must sign a change.'),
        })
        .optional()
        .describe('Accept only configuration changes signed by these administrators.'),
      writers: z
        .strictObject({
          keys: z
            .array(writerSchema)
            .min(1)
            .describe(
              "Public signing keys of authors, or names of users or of organizations' writers.",
            ),
        })
        .optional()
        .describe('Accept only transactions signed by these authors.'),
    })
    .prefault({})
    .describe('Who may change the channel, and who may write to it.'),
});

export interface ChannelFile extends z.output<typeof channelFileSchema> {
  /** Locates the errors that depend on the cluster directory, which the schema cannot find. */
  readonly source: { readonly path: string; readonly text: string };
}

/**
 * Returns the JSON Schema that editors load with `# yaml-language-server:
 * $schema=./channel.schema.json`.
 */
export function channelJsonSchema(): object {
  return z.toJSONSchema(channelFileSchema, { io: 'input' });
}

export const invalidFile = (message: string): CommandError =>
  new CommandError('CHANNEL_FILE_INVALID', exitCodes.usage, message);

/** Returns an error with the file and line of the value at `keys`. */
export const invalidValue = (
  { source }: ChannelFile,
  keys: readonly PropertyKey[],
  reason: string,
): CommandError => invalidFile(`${source.path}: ${linesOfValues(source.text)(keys)}: ${reason}.`);

export function parseChannelFile(path: string, text: string): ChannelFile {
  const file = parseYamlFile(path, text, channelFileSchema, invalidFile);
  const stem = basename(path, extname(path));
  if (file.channel === stem) return { ...file, source: { path, text } };
  throw invalidFile(
    `${path} defines the channel "${file.channel}". The file name must match the channel name.`,
  );
}

export function readChannelFile(path: string): ChannelFile {
  return parseChannelFile(path, readTextOrFail(path));
}

const definitionsIn = (directory: string): string[] =>
  ['.yaml', '.yml'].flatMap((ending) =>
    listFileStems(directory, ending).map((name) => join(directory, `${name}${ending}`)),
  );

export const hasChannelFiles = (directory: string): boolean => definitionsIn(directory).length > 0;

export function channelFilesIn(directory: string): string[] {
  if (!existsSync(directory))
    throw invalidFile(`The channel definitions directory ${directory} does not exist.`);
  const paths = definitionsIn(directory).sort();
  if (paths.length === 0)
    throw invalidFile(`${directory} contains no channel definitions (*.yaml).`);
  return paths;
}

export function readChannelFiles(directory: string): ChannelFile[] {
  return channelFilesIn(directory).map(readChannelFile);
}
