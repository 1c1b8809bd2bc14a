/**
 * A derivation rule maps a Cairn channel to a chain of Fabric blocks. A released rule can never
 * change, because every adapter must derive the same chain. Accepting or skipping any transaction
 * differently requires a new rule, which applies only after the Cairn channel has announced it in
 * `policies.fabricAdapters`. Rule 2 differs from rule 1 in that a config update may enable the
 * channel capability V3_0.
 *
 * The announcement is a Cairn config block, because an adapter of release 0.5 must stop rather than
 * derive a different chain. That adapter stops at an unknown setting, whereas it would skip an
 * unknown transaction.
 *
 * Block headers and data depend only on the order of transactions, and not on clocks, adapter
 * settings or Cairn's block boundaries. Skipping a transaction is safe, but including a transaction
 * that peers evaluate differently halts every peer. A transaction is therefore skipped unless it
 * can be evaluated exactly as in Fabric.
 */
import { type DerivedBlock, dataHashOf, hashOf } from './blocks.ts';
import { ChannelConfiguration } from './configuration/channel.ts';
import { applyUpdate, parseUpdatedConfiguration } from './configuration/update.ts';
import { type ReadEnvelope, readEnvelope } from './envelopes.ts';
import { Rejected, require, UnsupportedInput } from './errors.ts';
import { configEnvelope, envelope, headerOf, headerTypes, payload } from './messages.ts';

/** The newest rule that this adapter implements, and the first release that implemented it. */
export const newestRule = { rule: 2, release: '0.6.0' } as const;

export interface Derivation {
  /** The rule that the Cairn channel's settings specify at this position. */
  rule: number;
  configuration: ChannelConfiguration;
  /** The number of the block that contains `configuration`. */
  lastConfig: bigint;
  /** The number of the next block. `previousHash` is the hash of its predecessor. */
  next: bigint;
  previousHash: Buffer;
  /** The transactions collected for the next block. */
  pending: Buffer[];
  pendingBytes: number;
  /**
   * True if Cairn has lost blocks that peers may already have. The chain must then continue in
   * another Cairn channel.
   */
  hasEnded: boolean;
}

export const START_RECORD_ID = 'fabric';

/** The point at which a Fabric chain continues in a Cairn channel. */
export interface StartRecord {
  readonly channel: string;
  /** The number of the latest config block. */
  readonly config: number;
  readonly next: number;
  /** The hex-encoded header hash of the block before `next`. */
  readonly previous: string;
}

/**
 * Encodes the first transaction of the Cairn channel. `configuration` is the envelope in the latest
 * config block.
 */
export function writeStartRecord(record: StartRecord, configuration: Buffer): Buffer {
  const { channel, config, next, previous } = record;
  const line = JSON.stringify({ channel, config, fabric: 1, next, previous });
  return Buffer.concat([Buffer.from(`${line}\n`), configuration]);
}

export const writeCut = (next: bigint): string => `{"cut":${next}}`;

function isCut(bytes: Buffer, next: bigint): boolean {
  const text = writeCut(next);
  return bytes.length === text.length && bytes.toString('latin1') === text;
}

/** Parses the configuration in a CONFIG envelope. The envelope of a new network is unsigned. */
export function configurationIn(bytes: Buffer): ChannelConfiguration {
  const { type, channelId } = headerOf(bytes);
  const { data } = payload.read(envelope.read(bytes).payload);
  require(type === headerTypes.config, 'The block is not a config block.');
  return new ChannelConfiguration(channelId, configEnvelope.read(data).config);
}

/** Parses the start record, which is the first transaction of a Cairn channel. */
export function readStartRecord(first: Buffer): StartRecord {
  const line = first.subarray(0, first.indexOf('\n')).toString('latin1');
  const pattern =
    /^\{"channel":"([a-z0-9.-]+)","config":(0|[1-9]\d{0,14}),"fabric":1,"next":([1-9]\d{0,14}),"previous":"([0-9a-f]{64})"\}$/;
  const [, channel, config, next, previous = ''] = pattern.exec(line) ?? [];
  if (channel === undefined)
    throw new UnsupportedInput('The Cairn channel does not contain a Fabric channel.');
  return { channel, config: Number(config), next: Number(next), previous };
}

/**
 * Returns the initial state. Throws unless the start record describes a supported Fabric channel.
 */
export function begin(first: Buffer, rule = 1): Derivation {
  const record = readStartRecord(first);
  const configuration = configurationIn(first.subarray(first.indexOf('\n') + 1));
  const isOwn = configuration.channelId === record.channel;
  require(isOwn, 'The configuration belongs to another channel.');
  return stateAt(record, configuration, rule);
}

/** Returns the state at the start of a Fabric block. */
export function stateAt(
  point: StartRecord,
  configuration: ChannelConfiguration,
  rule: number,
): Derivation {
  const { config, next, previous } = point;
  return {
    rule,
    configuration,
    lastConfig: BigInt(config),
    next: BigInt(next),
    previousHash: Buffer.from(previous, 'hex'),
    pending: [],
    pendingBytes: 0,
    hasEnded: false,
  };
}

/** The result of processing one Cairn transaction. */
export interface Step {
  /** The blocks that were cut before this transaction was added. */
  readonly before: readonly DerivedBlock[];
  /** The block that ends with this transaction, if any. */
  readonly after: readonly DerivedBlock[];
  /**
   * The reason why the transaction is permanently excluded from the chain, or null if it is
   * included.
   */
  readonly rejection: string | null;
}

function emit(state: Derivation, transactions: readonly Buffer[]): DerivedBlock {
  const { next: number, previousHash } = state;
  const header = { number, previousHash, dataHash: dataHashOf(transactions) };
  state.next += 1n;
  state.previousHash = hashOf(header);
  return { header, transactions, lastConfig: state.lastConfig };
}

function cut(state: Derivation): DerivedBlock[] {
  const { pending } = state;
  if (pending.length === 0) return [];
  state.pending = [];
  state.pendingBytes = 0;
  return [emit(state, pending)];
}

/** Processes a Cairn config block, which cuts the pending Fabric block. */
export function processConfigBlock(state: Derivation, isRecovered: boolean): DerivedBlock[] {
  if (state.hasEnded) return [];
  state.hasEnded = isRecovered;
  return cut(state);
}

/**
 * Processes one Cairn transaction. `known` is the result of `readEnvelope(bytes)`, if available.
 */
export function derive(state: Derivation, id: string, bytes: Buffer, known?: ReadEnvelope): Step {
  const skip = (rejection: string): Step => ({ before: [], after: [], rejection });
  if (state.hasEnded) return skip('No further Fabric blocks are derived from this Cairn channel.');
  if (isCut(bytes, state.next)) {
    const after = cut(state);
    return after.length === 0
      ? skip('No block is pending.')
      : { before: [], after, rejection: null };
  }
  try {
    const read = known ?? readEnvelope(bytes);
    const { type, channelId, size } = read;
    if (channelId !== state.configuration.channelId)
      return skip('The transaction is for another channel.');
    if (type === headerTypes.config) return configure(state, read, bytes);
    if (type !== headerTypes.endorserTransaction)
      return skip(
        `The transaction type ${type} is not supported. Send an endorsed transaction or a config update.`,
      );
    read.requireEndorsed();
    if (state.configuration.isInMaintenance) return skip('The channel is in maintenance mode.');
    if (read.transactionId !== id || !read.hasOwnId)
      return skip('The transaction id does not match the envelope.');
    return append(state, size, bytes);
  } catch (error) {
    if (error instanceof Rejected) return skip(error.message);
    throw error;
  }
}

function append(state: Derivation, size: number, bytes: Buffer): Step {
  const { preferredMaxBytes, maxMessageCount } = state.configuration.batchSize;
  const before = state.pendingBytes + size > preferredMaxBytes ? cut(state) : [];
  if (size > preferredMaxBytes) return { before, after: [emit(state, [bytes])], rejection: null };
  state.pending.push(bytes);
  state.pendingBytes += size;
  const after = state.pending.length >= maxMessageCount ? cut(state) : [];
  return { before, after, rejection: null };
}

function configure(state: Derivation, read: ReadEnvelope, bytes: Buffer): Step {
  const configuration = nextConfiguration(state.configuration, read);
  requireRule(state, configuration);
  const before = cut(state);
  state.lastConfig = state.next;
  state.configuration = configuration;
  return { before, after: [emit(state, [bytes])], rejection: null };
}

/**
 * Throws if the configuration `next` needs a newer derivation rule than the channel has announced,
 * because an older adapter would skip `next` and derive a different chain. If the channel already
 * has V3_0, no older adapter can be following it, because older adapters cannot parse a V3_0
 * configuration.
 */
export function requireRule({ rule, configuration }: Derivation, next: ChannelConfiguration): void {
  if (!next.isV3 || configuration.isV3 || rule >= 2) return;
  throw new UnsupportedInput(
    `Enabling V3_0 requires derivation rule 2, which stops older adapters. Upgrade the orderers and adapters, run "cairn fabric upgrade -c ${next.channelId}", and send the update again.`,
  );
}

/**
 * Throws unless every peer will accept the configuration, because a peer halts when it receives a
 * configuration that it considers invalid.
 */
function nextConfiguration(
  current: ChannelConfiguration,
  read: ReadEnvelope,
): ChannelConfiguration {
  const { signed, nonce, epoch, data } = read;
  const [signer] = current.signersOf([signed]);
  const isSigned = signer?.msp.isValid(signer.certificate) === true;
  require(isSigned &&
    nonce.length > 0 &&
    epoch === 0n, 'The config transaction is not signed by a valid member.');
  const { config, lastUpdate } = configEnvelope.read(data);
  require(lastUpdate !== undefined, 'The config transaction contains no update.');
  const next = applyUpdate(current, lastUpdate);
  require(next.equals(config), 'The configuration does not match the result of its update.');
  return parseUpdatedConfiguration(current, next);
}
