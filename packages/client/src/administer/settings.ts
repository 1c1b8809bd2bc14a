/**
 * Reads and changes a channel's settings. Each change identifies the block that set the previous
 * settings, so concurrent administrators cannot overwrite each other and a retried change is
 * applied only once.
 */
import {
  type Approval,
  approversOf,
  approveSettings,
  asHash,
  type ChannelConfig,
  type ChannelSettings,
  encodeKey,
  fromHex,
  orThrow,
  parseConfig,
  settingsOf,
  utf8,
} from '@cairn/ledger';
import { type BusMessage, cairnError, isReceipt, type Receipt, rejection } from '@cairn/transport';
import { Deadline } from '../call/deadline.ts';
import { badReply, fieldsIn } from '../call/replies.ts';
import type { Author, ConfigureOptions } from '../options.ts';
import type { ChannelPin } from '../pin.ts';
import type { ChannelReader, ReaderOptions } from '../read/reader.ts';
import { type RequestPorts, requestWithRetries } from '../retry/retry.ts';
import { longPoll } from '../retry/retry-policy.ts';
import { checkRemoval } from '../routing/removal.ts';
import { signerOf } from '../submit/signing.ts';

/** The result of `ChannelClient.configuration`. */
export interface Configuration {
  /** The number of the config block. */
  readonly block: number;
  /** The hex hash of the block that last changed the settings. Pass it with the next change. */
  readonly settledBy: string;
  readonly config: ChannelConfig;
  /** False if no leader is reachable, in which case newer settings may exist. */
  readonly confirmed: boolean;
}

/** Allows for a commit on a slow disk. A retry returns the outcome of the earlier attempt. */
const RESEND_AFTER_MS = 5_000;

/** The ledger whose settings are changed, and the administrator who changes them. */
interface ChangeTarget extends Pick<ReaderOptions, 'subjects' | 'pin' | 'crypto'> {
  readonly reader: ChannelReader;
  readonly administrator: Author | null;
}

export async function readConfiguration(
  reader: ChannelReader,
  deadline: Deadline,
): Promise<Configuration> {
  const { configNumber, settledBy, leader } = await reader.info(deadline);
  let found = await reader.configBlock(configNumber, deadline);
  // A lagging or dishonest orderer may report an older configuration than the certified one.
  const certified = reader.certified.height.head?.configNumber ?? 0;
  if (certified > configNumber) found = await reader.configBlock(certified, deadline);
  const { block } = found;
  // After a recovery, a member that kept the abandoned history has other blocks under these numbers.
  if (block.kind !== 'config') {
    const message = `The orderers disagree on whether block ${block.number} holds the settings. Try again, and see "cairn status".`;
    throw cairnError('NO_ANSWER', { message });
  }
  const { config } = orThrow(parseConfig(block.transactions[0]!.payload));
  // A forged reply could pair old settings with the current hash, so that a signed change would
  // silently revert the settings. The verified hash makes such a change stale instead.
  return {
    block: block.number,
    settledBy: found.settledBy ?? settledBy,
    config,
    confirmed: leader !== null,
  };
}

/** Resolves with the receipt, or null for a successful dry run. Rejects with a `CairnError`. */
export async function configure(
  ports: RequestPorts,
  target: ChangeTarget,
  settings: ChannelSettings,
  options: ConfigureOptions,
): Promise<Receipt | null> {
  const { settledBy, dryRun = false, force = false } = options;
  const deadline = Deadline.forRead(ports, options);
  const approvals = options.approvals ?? (await approve(target, settings, settledBy, deadline));
  const { subjects, pin } = target;
  const { channel } = pin;
  const request = { config: settingsOf(settings), approvals, settledBy, dryRun, force };
  const message = `Channel ${channel} has no leader to accept the change; see \`cairn status\`.`;
  return await requestWithRetries(
    ports,
    {
      pin,
      subject: subjects.configure(channel),
      payload: utf8(JSON.stringify(request)),
      unserved: () =>
        checkRemoval(ports, subjects, pin) ??
        rejection('NO_LEADER', { channel, leader: null, message }),
      policy: longPoll(RESEND_AFTER_MS),
      read: (reply) => outcomeIn(reply, pin),
    },
    deadline,
  );
}

/** Returns the approvals that the channel requires and this client can provide. */
async function approve(
  { reader, administrator, crypto }: ChangeTarget,
  settings: ChannelSettings,
  settledBy: string,
  deadline: Deadline,
): Promise<Approval[]> {
  if (administrator === null) return [];
  const [{ config }, { channelId }] = await Promise.all([
    readConfiguration(reader, deadline),
    reader.info(deadline),
  ]);
  const approvers = approversOf(config, settings);
  if (approvers.length === 0) return [];
  const signer = signerOf(administrator, crypto);
  if (!approvers.includes(encodeKey(signer.publicKey))) return [];
  const at = { channelId: asHash(fromHex(channelId)), settledBy: asHash(fromHex(settledBy)) };
  return [approveSettings(crypto, signer, at, settings)];
}

function outcomeIn(message: BusMessage, pin: ChannelPin): Receipt | null {
  const fields = fieldsIn(message, pin);
  if (fields.dryRun === true) return null;
  if (isReceipt(fields)) return fields;
  throw badReply('the reply is not a receipt');
}
