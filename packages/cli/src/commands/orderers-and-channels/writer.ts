/** `cairn writer`: manages which authors can submit transactions to a channel. */
import {
  type ClusterDirectory,
  describeWriter,
  knownWriters,
  nextWriters,
  resolveRemovedWriters,
  resolveWriters,
} from '@cairn/cluster';
import type { Policies } from '@cairn/ledger';
import { usageError } from '@cairn/toolkit';
import { z } from 'zod';
import { defineCommand } from '../../framework/command.ts';
import { argument, channelOption, list } from '../../framework/options.ts';
import { policyAction, policyOptions, withPolicies } from './channel/change.ts';

const schema = z.object({
  action: policyAction,
  writers: argument(list.optional(), 'Comma-separated names or public keys (U...)', {
    descriptionByAction: {
      remove:
        'Comma-separated names, organizations or public keys (U...), or "all" to let any client write',
    },
  }),
  channel: channelOption,
  ...policyOptions,
});

type Input = z.output<typeof schema>;

/** Checks the arguments before connecting, and returns the edit that they ask for. */
function editOf(input: Input, clusterDir: ClusterDirectory): (policies: Policies) => Policies {
  const { writers: names = [], action, channel } = input;
  if (action === 'list') return (policies) => policies;
  if (names.length === 0) {
    throw usageError(
      `${action} requires a user or a public key. See "cairn writer ${action} --help".`,
    );
  }
  if (action === 'remove' && names.join() === 'all') return ({ writers: _, ...others }) => others;
  const added =
    action === 'add' && resolveWriters(clusterDir, names, (reason) => usageError(`${reason}.`));
  const keysFor = added ? () => added : resolveRemovedWriters(clusterDir, names, channel);
  return (policies) => {
    const listed = policies.writers?.keys ?? [];
    return { ...policies, writers: nextWriters(listed, keysFor(listed), input) };
  };
}

function resultOf({ channel, dryRun }: Input, policies: Policies, clusterDir: ClusterDirectory) {
  const writers = policies.writers?.keys ?? null;
  const accepts = dryRun ? 'would accept' : 'accepts';
  const known = knownWriters(clusterDir).filter(({ key }) => writers?.includes(key));
  const names = new Map(known.map((writer) => [writer.key, describeWriter(writer)]));
  const text =
    writers === null
      ? `${channel} ${accepts} transactions from any client.`
      : [
          `${channel} ${accepts} only transactions signed by one of these keys:`,
          ...writers.map((key) => `  ${key}  ${names.get(key) ?? ''}`.trimEnd()),
        ];
  return { json: { channel, writers, names: known, dryRun }, text };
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
    const next = editOf(input, session.clusterDir);
    const show = (policies: Policies) => resultOf(input, policies, session.clusterDir);
    return await withPolicies(input, session, next, show);
  },
});
