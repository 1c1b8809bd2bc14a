/**
 * `channels/*.yaml`: the definition of one channel, from which its block 0 is made, once. The
 * schema is the only description of the format; what may be combined is checked by the ledger.
 */
import { existsSync } from 'node:fs';
import { basename, extname, join } from 'node:path';
import { defaultBatch, defaultRaft } from '@cairn/ledger';
import {
  describeIssues,
  linesOfValues,
  nameSchema,
  parseAsMeant,
  parseYaml,
} from '@cairn/orderer/settings';
import { CommandError, listFileStems, readTextOrFail } from '@cairn/toolkit';
import { exitCodes } from '@cairn/transport';
import { z } from 'zod';

const positive = (defaultValue: number) => z.number().int().min(1).default(defaultValue);

export const keySchema = z.string().regex(/^U[A-Z2-7]{55}$/, 'must be a public signing key (U...)');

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
      .describe('Public signing key; not needed for orderers of this "cairn init" directory.'),
  }),
]);

export const channelFileSchema = z.strictObject({
  channel: nameSchema.describe('Name of the channel; the file has the same name.'),
  description: z.string().optional().describe('A comment; not part of block 0.'),
  members: z
    .union([z.literal('all'), z.array(memberSchema).min(1)], {
      error: ({ input }) =>
        Array.isArray(input) ? undefined : 'must be all, or a list such as [orderer1, orderer2]',
    })
    .default('all')
    .describe('"all" orderers of the cluster, or a list of names, or of {name, role, key}.'),
  batch: z
    .strictObject({
      maxTransactions: positive(defaultBatch.maxTransactions).describe(
        'A block is cut with this many transactions; at most 5000.',
      ),
      preferredBytes: positive(defaultBatch.preferredBytes).describe(
        'A block is cut before its transactions exceed this size.',
      ),
      maxTransactionBytes: positive(defaultBatch.maxTransactionBytes).describe(
        'A larger encoded transaction is refused.',
      ),
      timeoutMs: positive(defaultBatch.timeoutMs).describe(
        'Longest time that a transaction waits while other blocks are in flight.',
      ),
    })
    .prefault({})
    .describe('Rules for cutting blocks.'),
  raft: z
    .strictObject({
      tickMs: positive(defaultRaft.tickMs).describe(
        'Length of a tick, the unit of the next two settings; 10 to 5000.',
      ),
      electionTicks: positive(defaultRaft.electionTicks).describe(
        'Ticks without a message from the leader before an election starts; together 100 ms to 60 s.',
      ),
      heartbeatTicks: positive(defaultRaft.heartbeatTicks).describe(
        'Ticks between two heartbeats of the leader.',
      ),
    })
    .prefault({})
    .describe('Heartbeats and election timeout.'),
  policies: z
    .strictObject({
      admins: z
        .strictObject({
          keys: z.array(keySchema).min(1).describe('Public signing keys of administrators.'),
          required: positive(1).describe('Number of them that have to sign a change.'),
        })
        .optional()
        .describe('Only changes that these administrators sign are accepted.'),
      writers: z
        .strictObject({
          keys: z.array(keySchema).min(1).describe('Public signing keys of authors.'),
        })
        .optional()
        .describe('Only transactions that these authors sign are ordered.'),
    })
    .prefault({})
    .describe('Who may change the channel, and who may write to it.'),
});

export type ChannelFile = z.output<typeof channelFileSchema>;

/** For editors: `# yaml-language-server: $schema=./channel.schema.json`. */
export function channelJsonSchema(): object {
  return z.toJSONSchema(channelFileSchema, { io: 'input' });
}

export const invalidFile = (message: string): CommandError =>
  new CommandError('CHANNEL_FILE_INVALID', exitCodes.usage, message);

export function parseChannelFile(path: string, text: string): ChannelFile {
  const parsed = parseAsMeant(channelFileSchema, parseYaml(path, text, invalidFile));
  if (!parsed.success) {
    throw invalidFile(describeIssues(path, parsed.error.issues, linesOfValues(text)));
  }
  const stem = basename(path, extname(path));
  if (parsed.data.channel !== stem) {
    throw invalidFile(
      `${path} defines the channel "${parsed.data.channel}"; its file must have the same name.`,
    );
  }
  return parsed.data;
}

export function readChannelFile(path: string): ChannelFile {
  return parseChannelFile(path, readTextOrFail(path));
}

const definitionsIn = (directory: string): string[] =>
  ['.yaml', '.yml'].flatMap((ending) =>
    listFileStems(directory, ending).map((name) => join(directory, `${name}${ending}`)),
  );

export const holdsChannelFiles = (directory: string): boolean =>
  definitionsIn(directory).length > 0;

export function channelFilesIn(directory: string): string[] {
  if (!existsSync(directory))
    throw invalidFile(`The directory of channel definitions ${directory} does not exist.`);
  const paths = definitionsIn(directory).sort();
  if (paths.length === 0) throw invalidFile(`${directory} holds no channel definition (*.yaml).`);
  return paths;
}

export function readChannelFiles(directory: string): ChannelFile[] {
  return channelFilesIn(directory).map(readChannelFile);
}
