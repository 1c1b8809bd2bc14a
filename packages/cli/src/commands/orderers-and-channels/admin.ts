/** `cairn admin`: sets who can change a channel and how many signatures a change needs. */

import {
  type ClusterDirectory,
  describeKey,
  keyOf,
  knownOrganizations,
  loadSigners,
  nextAdministrators,
  type Organization,
  resolveSigningKeys,
} from '@cairn/cluster';
import type { Policies } from '@cairn/ledger';
import { usageError } from '@cairn/toolkit';
import { z } from 'zod';
import { defineCommand } from '../../framework/command.ts';
import {
  argument,
  channelOption,
  list,
  option,
  text,
  wholeNumber,
} from '../../framework/options.ts';
import { policyAction, policyOptions, withPolicies } from './channel/change.ts';

const schema = z.object({
  action: policyAction,
  keys: argument(
    list.optional(),
    'Comma-separated public keys (U...), or names of users or organizations in --dir',
  ),
  channel: channelOption,
  required: option(
    wholeNumber(1).optional(),
    'Number of signatures required for a change; default: unchanged but at most the number of administrators, or 1 for a new policy. Among organizations, a majority stays a majority',
  ),
  replaces: text('Administrator key to remove in the same change', { valueName: 'KEY' }),
  ...policyOptions,
});

type Input = z.output<typeof schema>;

function resolveAdminKeys(
  { keys: names = [], action }: Input,
  clusterDir: ClusterDirectory,
  organizations: readonly Organization[],
): string[] {
  if (action === 'list') return [];
  if (names.length === 0) {
    throw usageError(
      `${action} requires an administrator's public key. See "cairn admin ${action} --help".`,
    );
  }
  return resolveSigningKeys(
    clusterDir,
    names.map((name) => organizations.find((each) => each.name === name)?.administrator ?? name),
    (name) =>
      `${name} is not a public key (U followed by 55 letters and digits) or a user in this cluster directory. Administrators can print their keys with "cairn admin list".`,
  );
}

function resultOf(
  { channel, dryRun }: Input,
  { admins }: Policies,
  own: readonly string[],
  organizations: readonly Organization[],
) {
  const { keys = [], required = 0 } = admins ?? {};
  const text = [
    keys.length === 0
      ? `Every administrator of the cluster ${dryRun ? 'could' : 'can'} change ${channel}.`
      : `A change to ${channel} ${dryRun ? 'would need' : 'needs'} ${required} of these ${keys.length} signatures:`,
    ...keys.map(
      (key) => `  ${describeKey(organizations, key)}${own.includes(key) ? '  (yours)' : ''}`,
    ),
    ...own.filter((key) => !keys.includes(key)).map((key) => `  Your key is ${key}.`),
  ];
  return { json: { channel, administrators: keys, required, own, dryRun }, text };
}

export const adminCommand = defineCommand({
  name: 'admin',
  summary: 'Restrict which administrators can change a channel',
  actions: {
    'add <keys>': 'Add administrators to a channel',
    'remove <keys>': 'Remove administrators from a channel',
    list: 'List the administrators of a channel',
  },
  examples: {
    'cairn admin list -c mychannel': 'list the administrators, and show your own key',
    'cairn admin add UCHS...,UDX4... -c mychannel --required 2':
      'add two administrators besides yourself, and require two signatures',
    'cairn admin add UDX4... -c mychannel --out change.yaml':
      'write the change to a file for the others to sign',
    'cairn admin remove UDX4... -c mychannel':
      'remove an administrator; removing the last one lifts the restriction',
  },
  schema,
  modes: {
    add: ['keys', 'required', 'replaces', 'dryRun', 'out'],
    remove: ['keys', 'required', 'dryRun', 'out'],
    list: [],
  },
  run: async (input, session) => {
    const organizations = knownOrganizations(session.clusterDir);
    const keys = resolveAdminKeys(input, session.clusterDir, organizations);
    const { replaces } = input;
    const replaced = replaces
      ? resolveAdminKeys({ ...input, keys: [replaces] }, session.clusterDir, [])
      : [];
    const own = loadSigners(input, session.clusterDir).map(keyOf);
    const next = ({ admins: before, ...others }: Policies): Policies => {
      const admins = nextAdministrators(before, [keys, replaced], own, input, organizations);
      return { ...others, ...(admins !== undefined && { admins }) };
    };
    const show = (policies: Policies) => resultOf(input, policies, own, organizations);
    return await withPolicies(input, session, next, show);
  },
});
