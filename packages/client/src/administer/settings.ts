/**
 * Reads and changes a channel's settings. Each change identifies the block that set the previous
 * settings, so concurrent administrators cannot overwrite each other and a retried change is
 * applied only once.
 */
import {
  type ChannelConfig,
  type ChannelSettings,
  orThrow,
  parseConfig,
  settingsOf,
  utf8,
} from '@cairn/ledger';
import { type BusMessage, isReceipt, type Receipt, refusal, type Subjects } from '@cairn/transport';
import type { ConfigureOptions } from '../options.ts';
import type { ChannelPin } from '../pin.ts';
import { type AskingPorts, ask } from '../read/asking.ts';
import { badReply, fieldsIn } from '../read/replies.ts';
import type { VerifiedBlock } from '../read/verified-block.ts';

export interface Configuration {
  readonly block: number;
  /** The hex hash of the block that last changed the settings. Pass it with the next change. */
  readonly settledBy: string;
  readonly config: ChannelConfig;
}

/** Allows for a commit on a slow disk. A retry returns the outcome of the earlier attempt. */
const ATTEMPT_TIMEOUT_MS = 5_000;

/** Extracts the configuration from a config block. `settledBy` comes from the `info` reply. */
export function configurationIn(settledBy: string, block: VerifiedBlock): Configuration {
  const { config } = orThrow(parseConfig(block.transactions[0]!.payload));
  return { block: block.number, settledBy, config };
}

/** Resolves with the receipt, or null for a successful dry run. Rejects with a `CairnError`. */
export async function configure(
  ports: AskingPorts,
  { subjects, pin }: { readonly subjects: Subjects; readonly pin: ChannelPin },
  settings: ChannelSettings,
  options: ConfigureOptions,
): Promise<Receipt | null> {
  const { approvals = [], settledBy, dryRun = false, force = false, timeoutMs } = options;
  const { channel } = pin;
  const request = { config: settingsOf(settings), approvals, settledBy, dryRun, force };
  const message = `Channel ${channel} has no leader to accept the change; see \`cairn status\`.`;
  const question = {
    pin,
    subject: subjects.configure(channel),
    payload: utf8(JSON.stringify(request)),
    unserved: refusal('NO_LEADER', { channel, leader: null, message }),
    attemptTimeoutMs: ATTEMPT_TIMEOUT_MS,
    read: (reply: BusMessage) => outcomeIn(reply, pin),
    timeoutMs,
  };
  return await ask(ports, question, options.signal);
}

function outcomeIn(message: BusMessage, pin: ChannelPin): Receipt | null {
  const fields = fieldsIn(message, pin);
  if (fields.dryRun === true) return null;
  if (isReceipt(fields)) return fields;
  throw badReply('the reply is not a receipt');
}
