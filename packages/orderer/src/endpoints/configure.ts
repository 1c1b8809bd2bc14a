/**
 * The `configure` endpoint, through which administrators change a channel's settings. Only the
 * leader serves it.
 */
import {
  type ChannelConfig,
  LedgerError,
  readApprovals,
  readSettings,
  utf8,
  utf8Decode,
} from '@cairn/ledger';
import { parseJson, type ServiceRequest } from '@cairn/transport';
import { z } from 'zod';
import type { Channel } from '../channel/channel.ts';
import type { SettingsChange } from '../membership/settings-changes.ts';
import { sentenceOf } from '../order/submissions/reply-writer.ts';
import { respondRejection } from '../requests/replies.ts';

/** The ledger package parses `config` and `approvals`. */
const requestSchema = z.strictObject({
  config: z.unknown(),
  approvals: z.unknown().default([]),
  settledBy: z.string().regex(/^[0-9a-f]{64}$/),
  dryRun: z.boolean().default(false),
  force: z.boolean().default(false),
});

const USAGE =
  'The request must be JSON {"config", "approvals", "settledBy", "dryRun", "force"}, where settledBy is the hex block hash that `info` reports.';

/** Maximum number of new keys in one change. Validating a key takes most of a millisecond. */
const NEW_KEYS_MAX = 32;
const JSON_DEPTH_MAX = 100;

export function handleConfigure(channel: Channel, request: ServiceRequest): void {
  const { identity } = channel;
  const text = utf8Decode(request.payload) ?? '';
  const change = readChange(isTooDeep(text) ? null : parseJson(text), channel.config);
  if (typeof change === 'string') {
    return respondRejection(request, identity, 'MALFORMED_REQUEST', { message: change });
  }
  request.release();
  channel.configure(change, (outcome) => {
    if (outcome === 'wouldBeAccepted') {
      request.respond(utf8(JSON.stringify({ status: 200, ...identity, dryRun: true })));
    } else if ('code' in outcome) {
      const { code, message } = outcome;
      respondRejection(request, identity, code, { message, leader: channel.leaderName });
    } else request.respond(utf8(JSON.stringify(outcome)));
  });
}

/**
 * Returns whether the JSON is nested too deeply. Thousands of levels would overflow the parser's
 * stack.
 */
function isTooDeep(text: string): boolean {
  let depth = 0;
  for (const [bracket] of text.matchAll(/[[\]{}]/g)) {
    depth += bracket === '[' || bracket === '{' ? 1 : -1;
    if (depth > JSON_DEPTH_MAX) return true;
  }
  return false;
}

/**
 * Returns the keys in a document, except for writers' keys, which get only a cheap syntax check.
 */
function keysIn(document: unknown): ReadonlySet<string> {
  const text = JSON.stringify(document, (name, value) => (name === 'writers' ? null : value));
  return new Set(text?.match(/U[A-Z2-7]{55}/g));
}

/** Parses the request. Returns the change, or an error message. */
function readChange(body: unknown, current: ChannelConfig): SettingsChange | string {
  if (hasTooManyKeys(body, current)) {
    return `A change can add at most ${NEW_KEYS_MAX} new keys of orderers and administrators. Split it into several changes.`;
  }
  const found = requestSchema.safeParse(body);
  if (!found.success) return USAGE;
  const { config, approvals: given, ...rest } = found.data;
  const settings = readSettings(config);
  if (settings instanceof LedgerError) return sentenceOf(settings.message);
  const approvals = readApprovals(given);
  if (approvals instanceof LedgerError) return sentenceOf(approvals.message);
  return { settings, approvals, ...rest };
}

/**
 * Counts new keys before the documents are parsed, so any text that looks like a key is counted.
 */
function hasTooManyKeys(body: unknown, config: ChannelConfig): boolean {
  const known = keysIn(config);
  return [...keysIn(body)].filter((key) => !known.has(key)).length > NEW_KEYS_MAX;
}
