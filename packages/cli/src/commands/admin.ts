/** `cairn admin`: which administrators may change a channel, and how many have to sign. */

import { type ClusterDirectory, keyOf, loadSigners, resolveSigningKeys } from '@cairn/cluster';
import type { AdminPolicy, Policies } from '@cairn/ledger';
import { notFound, usageError } from '@cairn/toolkit';
import { z } from 'zod';
import { changeOptions, outOption, withPolicies } from '../channel-changes/change-command.ts';
import { defineCommand } from '../command.ts';
import { channelOption, connectionOptions, list, option, wholeNumber } from '../options.ts';

const { signWith, dryRun } = changeOptions;

const schema = z.object({
  action: option(z.enum(['add', 'remove', 'list']), 'What to do: add, remove or list', {
    positional: true,
  }),
  keys: option(list.optional(), 'Public keys (U...) or users in --dir, separated by commas', {
    positional: true,
  }),
  channel: channelOption,
  required: option(
    wholeNumber(1).optional(),
    'Signatures that a change needs; default: as before, and 1 at first',
  ),
  signWith,
  dryRun,
  out: outOption,
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

function keysIn({ keys: names = [], action }: Input, clusterDir: ClusterDirectory): string[] {
  if (action === 'list') return [];
  if (names.length === 0) {
    throw usageError(
      `${action} needs the public key of an administrator. See "cairn admin --help".`,
    );
  }
  return resolveSigningKeys(
    clusterDir,
    names,
    (name) =>
      `${name} is not the public key of an administrator: "cairn admin list" prints theirs, U and 55 letters and digits. Users of this directory can be named, too.`,
  );
}

/** Undefined: every administrator of the cluster may change it. `own`: keys of this machine. */
function nextPolicy(
  before: AdminPolicy | undefined,
  keys: readonly string[],
  own: readonly string[],
  input: Input,
): AdminPolicy | undefined {
  const { action, channel, required = before?.required ?? 1 } = input;
  // The first policy includes its author, who would otherwise lose the right to change the channel.
  const present = before?.keys ?? (action === 'add' ? own : []);
  const stranger = keys.find((key) => action === 'remove' && !present.includes(key));
  if (stranger !== undefined) {
    const message = `${stranger} is not an administrator of ${channel}; "cairn admin list -c ${channel}" names them.`;
    throw notFound(message);
  }
  const next =
    action === 'add'
      ? [...new Set([...present, ...keys])].sort()
      : present.filter((key) => !keys.includes(key));
  if (next.length === 0) return undefined;
  if (input.required !== undefined && required > next.length) {
    throw usageError(`--required ${required} is more than there are administrators.`);
  }
  return { keys: next, required: Math.min(required, next.length) };
}

function resultOf({ channel, dryRun }: Input, { admins }: Policies, own: readonly string[]) {
  const { keys = [], required = 0 } = admins ?? {};
  const who =
    keys.length === 0
      ? `Every administrator of the cluster ${dryRun ? 'could' : 'can'} change ${channel}.`
      : `A change of ${channel} ${dryRun ? 'would need' : 'needs'} ${required} of these ${keys.length} signatures:`;
  return {
    json: { channel, administrators: keys, required, own, dryRun },
    text: [
      who,
      ...keys.map((key) => `  ${key}${own.includes(key) ? '  (this one)' : ''}`),
      ...own.filter((key) => !keys.includes(key)).map((key) => `  Your key is ${key}.`),
    ],
  };
}

export const adminCommand = defineCommand({
  name: 'admin',
  summary: 'Let only certain administrators change a channel',
  examples: [
    ['cairn admin list -c mychannel', 'who may change it, and your own key'],
    ['cairn admin add UCHS...,UDX4... -c mychannel --required 2', 'besides you; two have to sign'],
    ['cairn admin add UDX4... -c mychannel --out change.yaml', 'for the others to sign first'],
    ['cairn admin remove UDX4... -c mychannel', 'without the last one, there is no restriction'],
  ],
  schema,
  run: async (input, session) => {
    const keys = keysIn(input, session.clusterDir);
    const own = loadSigners(input, session.clusterDir).map(keyOf);
    const next = ({ admins: before, ...others }: Policies): Policies => {
      const admins = nextPolicy(before, keys, own, input);
      return { ...others, ...(admins !== undefined && { admins }) };
    };
    return await withPolicies(input, session, next, (policies) => resultOf(input, policies, own));
  },
});
