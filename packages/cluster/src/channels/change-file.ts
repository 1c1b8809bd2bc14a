/**
 * A settings change stored as a file. Users edit it, administrators sign it in turn, and one of
 * them applies it. The file contains the channel id and identifies the block that set the current
 * settings, so signing it needs no connection.
 */
import type { Configuration } from '@cairn/client';
import {
  type Approval,
  type ChannelSettings,
  LedgerError,
  readApprovals,
  readSettings,
  settingsOf,
} from '@cairn/ledger';
import { everyNameSchema } from '@cairn/settings';
import { readTextOrFail } from '@cairn/toolkit';
import { stringify } from 'yaml';
import { z } from 'zod';
import { invalidFile, keySchema, parseYamlFile } from '../directory/channel-file.ts';

export interface ChangeFile {
  readonly channelId: string;
  readonly settledBy: string;
  readonly approvals: readonly Approval[];
  readonly settings: ChannelSettings;
}

export const hashSchema = z.string().regex(/^[0-9a-f]{64}$/, 'must be a hash in hex');

const keys = z.array(keySchema);

/**
 * The ledger validates the settings. This schema gives only their types, so that lenient parsing
 * can repair typos.
 */
const schema = z.strictObject({
  channelId: hashSchema,
  settledBy: hashSchema,
  approvals: z.unknown().default([]),
  config: z.looseObject({
    version: z.number(),
    channel: everyNameSchema,
    createdMs: z.number(),
    frozen: z.boolean(),
    members: z.array(
      z.looseObject({ name: everyNameSchema, role: z.enum(['voter', 'learner']), key: keySchema }),
    ),
    batch: z.record(z.string(), z.number()),
    raft: z.record(z.string(), z.number()),
    policies: z.looseObject({
      admins: z.looseObject({ keys, required: z.number() }).exactOptional(),
      writers: z.looseObject({ keys }).exactOptional(),
    }),
  }),
});

export function changeFileOf({ config, settledBy }: Configuration, channelId: string): ChangeFile {
  return { channelId, settledBy, approvals: [], settings: settingsOf(config) };
}

/** `ownKey` is the editing administrator's key, which the header shows for use in a policy. */
export function formatChangeFile(
  { channelId, settledBy, approvals, settings }: ChangeFile,
  ownKey?: string,
): string {
  const heading = `# Settings of ${settings.channel}. Edit "config" below, then:
#   cairn channel config diff -f FILE     show what would change
#   cairn channel config sign -f FILE     sign, if the channel has an admin policy
#   cairn channel config apply -f FILE
# With "policies: {admins: {keys: [U...], required: 1}}" only signed changes are accepted.${
    ownKey === undefined ? '' : ` Your key is ${ownKey}.`
  }
# With "policies: {writers: {keys: [U...]}}" only transactions signed by these authors are ordered.
`;
  return (
    heading + stringify({ channelId, settledBy, approvals, config: settings }, { lineWidth: 0 })
  );
}

export function readChangeFile(path: string): ChangeFile {
  return parseChange(path, readTextOrFail(path));
}

export function parseChange(path: string, text: string): ChangeFile {
  const { channelId, settledBy, config, approvals } = parseYamlFile(path, text, schema);
  const settings = valid(path, readSettings(config));
  return { channelId, settledBy, settings, approvals: valid(path, readApprovals(approvals)) };
}

function valid<T>(path: string, read: T | LedgerError): T {
  if (!(read instanceof LedgerError)) return read;
  throw invalidFile(`${path} cannot be used: ${read.message}.`);
}
