/** `cairn writer`: manages which authors can submit transactions to a channel. */
import { existsSync } from 'node:fs';
import {
  type ClusterDirectory,
  nextWriters,
  publicKeyOf,
  readUsers,
  resolveSigningKeys,
} from '@cairn/cluster';
import type { Policies } from '@cairn/ledger';
import { usageError } from '@cairn/toolkit';
import { z } from 'zod';
import { defineCommand } from '../../framework/command.ts';
import { argument, channelOption, list } from '../../framework/options.ts';
import { policyAction, policyOptions, withPolicies } from './channel/change.ts';

const schema = z.object({
  action: policyAction,
  writers: argument(list.optional(), 'Comma-separated users in --dir or public keys (U...)', {
    descriptionByAction: {
      remove:
        'Comma-separated users in --dir or public keys (U...), or "all" to let any client write',
    },
  }),
  channel: channelOption,
  ...policyOptions,
});

type Input = z.output<typeof schema>;

/** Returns the keys given on the command line, or null for "remove all". */
function resolveWriterKeys(
  { writers = [], action }: Input,
  clusterDir: ClusterDirectory,
): string[] | null {
  if (action === 'list') return [];
  if (writers.length === 0) {
    throw usageError(
      `${action} requires a user or a public key. See "cairn writer ${action} --help".`,
    );
  }
  if (action === 'remove' && writers.join() === 'all') return null;
  const unknown = (name: string) =>
    `${name} is neither a public key (U followed by 55 letters and digits) nor a user with a signing key in ${clusterDir.directory}. Create a user with "cairn user add".`;
  return resolveSigningKeys(clusterDir, writers, unknown);
}

export function userNamesByKey(clusterDir: ClusterDirectory): ReadonlyMap<string, string> {
  const names = readUsers(clusterDir).map(({ name }) => name);
  const known = names.filter((name) => existsSync(clusterDir.signingSeed(name)));
  return new Map(known.map((name) => [publicKeyOf(clusterDir.signingSeed(name)), name]));
}

function resultOf({ channel, dryRun }: Input, policies: Policies, clusterDir: ClusterDirectory) {
  const writers = policies.writers?.keys ?? null;
  const accepts = dryRun ? 'would accept' : 'accepts';
  const names = userNamesByKey(clusterDir);
  const text =
    writers === null
      ? `${channel} ${accepts} transactions from any client.`
      : [
          `${channel} ${accepts} only transactions signed by one of these keys:`,
          ...writers.map((key) => `  ${key}  ${names.get(key) ?? ''}`.trimEnd()),
        ];
  return { json: { channel, writers, dryRun }, text };
}

export const writerCommand = defineCommand({
  name: 'writer',
  summary: 'Restrict which authors can write to a channel',
  actions: {
    'add <writers>': 'Add authors to the writers of a channel; only writers can then submit',
    'remove <writers>': 'Remove authors from the writers of a channel',
    list: 'List the writers of a channel',
  },
  examples: {
    'cairn writer add billing -c mychannel': 'accept only transactions signed by this user',
    'cairn writer add UCHS...,UDX4... -c mychannel': 'add authors by public key',
    'cairn writer list -c mychannel': 'list the keys of the writers',
    'cairn writer remove all -c mychannel':
      'let any client write again, with or without a signature',
  },
  schema,
  modes: {
    add: ['writers', 'signWith', 'dryRun', 'out'],
    remove: ['writers', 'signWith', 'dryRun', 'out'],
    list: [],
  },
  run: async (input, session) => {
    const keys = resolveWriterKeys(input, session.clusterDir);
    const next = ({ writers: before, ...others }: Policies): Policies => {
      if (keys === null) return others;
      return { ...others, writers: nextWriters(before?.keys ?? [], keys, input) };
    };
    const show = (policies: Policies) => resultOf(input, policies, session.clusterDir);
    return await withPolicies(input, session, next, show);
  },
});
