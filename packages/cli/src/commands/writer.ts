/** `cairn writer`: the authors whose transactions a channel takes. */
import { existsSync } from 'node:fs';
import { type ClusterDirectory, publicKeyOf, readUsers, resolveSigningKeys } from '@cairn/cluster';
import type { Policies, WriterPolicy } from '@cairn/ledger';
import { notFound, usageError } from '@cairn/toolkit';
import { z } from 'zod';
import { changeOptions, outOption, withPolicies } from '../channel-changes/change-command.ts';
import { defineCommand } from '../command.ts';
import { channelOption, connectionOptions, list, option } from '../options.ts';

const { signWith, dryRun } = changeOptions;

const schema = z.object({
  action: option(z.enum(['add', 'remove', 'list']), 'What to do: add, remove or list', {
    positional: true,
  }),
  writers: option(
    list.optional(),
    'Users in --dir or public keys (U...), separated by commas; "remove all" lets every client write',
    { positional: true },
  ),
  channel: channelOption,
  signWith,
  dryRun,
  out: outOption,
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

/** The keys that the command line names; null for all. */
function keysIn({ writers = [], action }: Input, clusterDir: ClusterDirectory): string[] | null {
  if (action === 'list') return [];
  if (writers.length === 0) {
    throw usageError(`${action} needs a user or a public key. See "cairn writer --help".`);
  }
  if (action === 'remove' && writers.join() === 'all') return null;
  return resolveSigningKeys(
    clusterDir,
    writers,
    (name) =>
      `${name} is neither the public key of an author (U and 55 letters and digits) nor a user with a signing key in ${clusterDir.directory}; "cairn user add" makes one.`,
  );
}

function nextPolicy(
  before: WriterPolicy | undefined,
  keys: readonly string[] | null,
  { action, channel }: Input,
): WriterPolicy | undefined {
  if (keys === null) return undefined;
  const present = before?.keys ?? [];
  if (action === 'add') return { keys: [...new Set([...present, ...keys])].sort() };
  const stranger = keys.find((key) => !present.includes(key));
  if (stranger !== undefined) {
    const message = `${stranger} is not a writer of ${channel}; "cairn writer list -c ${channel}" names them.`;
    throw notFound(message);
  }
  const left = present.filter((key) => !keys.includes(key));
  if (left.length > 0) return { keys: left };
  throw usageError(
    `${channel} would have no writer: "cairn writer remove all" lets every client write, "cairn channel freeze" none.`,
  );
}

function namesIn(clusterDir: ClusterDirectory): ReadonlyMap<string, string> {
  const names = readUsers(clusterDir).map(({ name }) => name);
  const known = names.filter((name) => existsSync(clusterDir.signingSeed(name)));
  return new Map(known.map((name) => [publicKeyOf(clusterDir.signingSeed(name)), name]));
}

function resultOf({ channel, dryRun }: Input, policies: Policies, clusterDir: ClusterDirectory) {
  const writers = policies.writers?.keys ?? null;
  const takes = dryRun ? 'would take' : 'takes';
  const names = namesIn(clusterDir);
  const text =
    writers === null
      ? `${channel} ${takes} transactions of every client.`
      : [
          `${channel} ${takes} only transactions that one of these keys has signed:`,
          ...writers.map((key) => `  ${key}  ${names.get(key) ?? ''}`.trimEnd()),
        ];
  return { json: { channel, writers, dryRun }, text };
}

export const writerCommand = defineCommand({
  name: 'writer',
  summary: 'Let only certain authors write to a channel',
  examples: [
    ['cairn writer add billing -c mychannel', 'only what this user signs is ordered from now on'],
    ['cairn writer add UCHS...,UDX4... -c mychannel', 'authors with keys from elsewhere, too'],
    ['cairn writer list -c mychannel', 'their keys'],
    ['cairn writer remove all -c mychannel', 'every client may write again, signed or not'],
  ],
  schema,
  run: async (input, session) => {
    const keys = keysIn(input, session.clusterDir);
    const next = ({ writers: before, ...others }: Policies): Policies => {
      const writers = nextPolicy(before, keys, input);
      return { ...others, ...(writers !== undefined && { writers }) };
    };
    return await withPolicies(input, session, next, (policies) =>
      resultOf(input, policies, session.clusterDir),
    );
  },
});
