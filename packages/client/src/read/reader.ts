/**
 * Reads a channel: blocks by number or name, streams of blocks, information; from any orderer or a
 * named one.
 *
 * Every block is verified before it is returned, unless the application opts out.
 */
import {
  asHash,
  type Block,
  type BlockNaming,
  type Crypto,
  fromHex,
  type HeaderJson,
  isName,
  nodeNameOf,
  parseChannelName,
  toHex,
  utf8,
} from '@cairn/ledger';
import {
  type BusMessage,
  CairnError,
  cairnError,
  contentTypes,
  headerNames,
  type InfoReply,
  isCount,
  type Refusal,
  refusal,
  type Subjects,
  type TransactionReply,
} from '@cairn/transport';
import { blockChecks, checkOptions, kindOf, proveChecks, readChecks } from '../checks.ts';
import {
  READ_ATTEMPT_TIMEOUT_MS,
  READ_PROMPT_MS,
  READ_WAIT_MS,
  STRANGE_REPLIES_MAX,
} from '../limits.ts';
import type { BlockOptions, FollowOptions, Place, ProveOptions, ReadOptions } from '../options.ts';
import { type ChannelPin, isMismatch, pinHeaders } from '../pin.ts';
import { eitherSignal, throwIfAborted } from '../signals.ts';
import { type AskingPorts, ask, type Question } from './asking.ts';
import { splitBatch } from './block-batch.ts';
import type { CertifiedBlocks, TreeReadOptions } from './certified-blocks.ts';
import { ChannelVerifier, type Verification } from './channel-verifier.ts';
import { notServed } from './presence.ts';
import {
  badReply,
  headerIn,
  infoIn,
  noteUpdate,
  presentInfo,
  transactionReplyIn,
} from './replies.ts';
import { type Check, type StreamContent, streamBlocks } from './stream.ts';
import { nullIfMissing } from './tree-source.ts';
import { createVerifiedBlock, type VerifiedBlock } from './verified-block.ts';

export type BlockKind = HeaderJson['kind'];

/** An orderer that is cut off knows no leader, and another one may. After so many, there is none. */
const LEADERLESS_MAX = 2;

export type BlockName = number | 'newest' | 'oldest' | 'config';

export interface StreamRange extends Pick<FollowOptions, 'kind' | 'onConnectionChange' | 'signal'> {
  readonly from: NonNullable<FollowOptions['from']>;
  /** Null: follow the channel. */
  readonly to: number | 'newest' | null;
  readonly stallTimeoutMs: number | null;
}

export interface ReaderOptions {
  readonly channel: string;
  readonly subjects: Subjects;
  readonly pin: ChannelPin;
  readonly crypto: Crypto;
  readonly genesis: Uint8Array | null;
  readonly state: string | null;
  /** False: blocks are decoded but not verified. */
  readonly verify: boolean;
}

interface Source {
  readonly subject: string;
  readonly unserved: Refusal;
  /** The request is for one orderer's own copy, so damage there is final. */
  readonly isNamed?: boolean;
}

const NOTHING = new Uint8Array(0);

/** Answers without a block that is known to exist, before a recovery is looked for. */
const BEHIND_MAX = 3;

export class ChannelReader {
  readonly #options: ReaderOptions;
  readonly #ports: AskingPorts;
  readonly #verifier: ChannelVerifier;
  #identity: Pick<BlockNaming, 'channel' | 'channelId'> | null = null;

  constructor(options: ReaderOptions, ports: AskingPorts) {
    this.#options = options;
    this.#ports = ports;
    this.#verifier = new ChannelVerifier({
      ...options,
      clock: ports.clock,
      timeoutMs: ports.timeoutMs,
      fetch: (number) => this.#fetch(this.#source('fetch'), number, {}, true),
      read: (request, readOptions) => this.#readTree(request, readOptions),
    });
  }

  async block(name: BlockName, options: BlockOptions, orderer?: string): Promise<VerifiedBlock> {
    checkBlockName(name);
    checkOptions('block', options, blockChecks);
    return this.#fetchVerified(this.#source('fetch', orderer), name, options);
  }

  /** See `ChannelClient.batchOf`. */
  async batch(orderer: string, from: number, blocksMax: number): Promise<Uint8Array[]> {
    checkBlockName(from);
    const { signatures } = this.#verifier;
    const read = (message: BusMessage): Uint8Array[] => {
      bytesIn(message);
      const intact: Uint8Array[] = [];
      try {
        for (const bytes of splitBatch(message, blocksMax)) {
          signatures.checkRoot(signatures.read(bytes, from + intact.length));
          intact.push(bytes);
        }
      } catch (error) {
        if (intact.length === 0) throw error;
      }
      return intact;
    };
    const headers = {
      [headerNames.accept]: contentTypes.bytes,
      [headerNames.blocksMax]: String(blocksMax),
      ...pinHeaders(this.#options.pin),
    };
    const question = { payload: utf8(String(from)), headers, read };
    return this.#ask(this.#source('fetch', orderer), question, {});
  }

  /** A block that is known to exist, because another block or `info` names it. */
  async knownBlock(number: number, options: ReadOptions): Promise<VerifiedBlock> {
    return this.#fetchVerified(this.#source('fetch'), number, options, true);
  }

  async info(options: ReadOptions, orderer?: string): Promise<InfoReply> {
    checkOptions('info', options, readChecks);
    const { pin } = this.#options;
    const { receiptHeight } = pin;
    const leaderless: InfoReply[] = [];
    const read = this.#patient((message) => {
      const info = infoIn(message, pin);
      if (orderer !== undefined) return info;
      if (info.leader !== null) return presentInfo(info, pin, receiptHeight);
      // Without a leader nobody knows the newest block, and `leader` says so.
      if (leaderless.push(info) === LEADERLESS_MAX) return info;
      throw cairnError('NO_LEADER', { channel: pin.channel });
    });
    const question = { payload: NOTHING, read, isPrompt: true };
    try {
      return await this.#ask(this.#source('info', orderer), question, options);
    } catch (error) {
      const [info] = leaderless;
      if (info === undefined || !(error instanceof CairnError) || !error.retryable) throw error;
      return info;
    }
  }

  async transaction(id: string, options: ReadOptions): Promise<TransactionReply> {
    const { channel, subjects, pin } = this.#options;
    checkOptions('transaction', options, readChecks);
    if (typeof id !== 'string') {
      throw cairnError('BAD_ID', { channel, message: `An id is text, not ${kindOf(id)}.` });
    }
    const source = { subject: subjects.transaction(channel), unserved: notServed(pin) };
    const read = this.#patient((message) => transactionReplyIn(message, pin, id));
    return this.#ask(source, { payload: utf8(id), id, read, isPrompt: true }, options);
  }

  /** Orderers that lag catch up in a moment. If they do not, `cairn recover` may have lost the blocks. */
  #patient<T>(read: (message: BusMessage) => T): (message: BusMessage) => T {
    let behind = 0;
    return (message) => {
      try {
        return read(message);
      } catch (error) {
        const isBehind = error instanceof CairnError && error.code === 'NO_ANSWER';
        // A fork that it finds is reported by the next call that verifies something.
        if (isBehind && ++behind === BEHIND_MAX) {
          this.certified.followRecovery().catch(() => {});
        }
        throw error;
      }
    };
  }

  async prove(id: string, options: ProveOptions): Promise<string> {
    checkOptions('prove', options, proveChecks);
    const { channel } = this.#options;
    const { timeoutMs, signal } = options;
    const { state, block, index } = await this.transaction(id, { timeoutMs, signal });
    if (block !== undefined && index !== undefined) {
      return this.certified.prove({ id, block, index }, undefined, options).catch((error) => {
        const { code } = error as CairnError;
        if (code !== 'NOT_CERTIFIED' && code !== 'NO_ANSWER') throw error;
        const message = `${id} is in block ${block} of ${channel}, but no majority of the voters has signed the block in time. See \`cairn status\`, and ask again.`;
        throw cairnError('NOT_CERTIFIED', { channel, id, message }, error);
      });
    }
    const message =
      state === 'pending'
        ? `The transaction ${id} is not in a block of ${channel} yet: ask again.`
        : `No block of ${channel} contains the transaction ${id}.`;
    throw cairnError('BLOCK_NOT_FOUND', { channel, id, message });
  }

  get certified(): CertifiedBlocks {
    return this.#verifier.certified;
  }

  /** A text or a tile of the tree over the blocks, as an orderer gives it: nothing is verified. */
  async tree(request: string, options: BlockOptions): Promise<Uint8Array> {
    checkOptions('readTree', options, blockChecks);
    return this.#readTree(request, { ...options, waitMs: options.waitMs ?? READ_WAIT_MS });
  }

  #readTree(request: string, options: TreeReadOptions): Promise<Uint8Array> {
    const { waitMs, finalCode, isKnown } = options;
    const headers = { [headerNames.waitMs]: String(waitMs), ...pinHeaders(this.#options.pin) };
    // A proof waits for the block, and then for its signatures.
    const attemptTimeoutMs = READ_ATTEMPT_TIMEOUT_MS + 2 * waitMs;
    const read = ({ payload }: BusMessage) => {
      if (request.startsWith('update')) noteUpdate(payload, this.#options.pin);
      return payload;
    };
    const question = {
      payload: utf8(request),
      headers,
      attemptTimeoutMs,
      read,
      finalCode,
      isKnown,
      isPrompt: isKnown === true || waitMs === 0,
    };
    return this.#ask(this.#source('fetch'), question, options);
  }

  stream(range: StreamRange): AsyncGenerator<VerifiedBlock, void, undefined> {
    return this.#stream(range, 'bytes', this.#chain());
  }

  headers(range: StreamRange): AsyncGenerator<HeaderJson, void, undefined> {
    return this.#stream(range, 'header', this.#headerChain());
  }

  async *#stream<T extends Pick<HeaderJson, 'kind'>>(
    range: StreamRange,
    content: StreamContent,
    check: Check<T>,
  ): AsyncGenerator<T, void, undefined> {
    const { channel, subjects, pin } = this.#options;
    const { signal, release } = eitherSignal(this.#ports.closed, range.signal);
    try {
      const subject = subjects.deliver(channel);
      const infoFrom = (orderer: string) => subjects.infoFrom(channel, orderer);
      const places = await this.#resolve(range);
      const options = { ...range, ...places, subject, infoFrom, content, pin, signal };
      for await (const block of streamBlocks(this.#ports, options, check)) {
        if (range.kind === undefined || block.kind === range.kind) yield block;
      }
    } catch (error) {
      if (isMismatch(error)) pin.giveUpFor(error.refusal.channelId);
      throw error;
    } finally {
      release();
    }
  }

  /** Resolves names and places to numbers, so that a stream can resume at a number. */
  async #resolve({ from, to, signal }: StreamRange): Promise<{ from: number; to: number | null }> {
    if (typeof from === 'number') checkBlockName(from);
    if (typeof to === 'number') checkBlockName(to);
    const height = await this.#height(signal);
    const names = { oldest: 0, newest: height - 1, next: height } as const;
    const end = to === 'newest' ? names.newest : to;
    if (typeof from === 'string') return { from: names[from], to: end };
    if (typeof from === 'object') {
      await this.#requirePlace(from, { signal });
      return { from: from.number + 1, to: end };
    }
    if (from > height) await this.requireBlock(from - 1, { signal });
    return { from, to: end };
  }

  /** That of the leader, because the orderer that answers may still receive blocks. */
  async #height(signal: AbortSignal | undefined): Promise<number> {
    const { pin } = this.#options;
    const { leader, state, height } = await this.info({ signal });
    let newest = height;
    if (leader !== null && state !== 'leader') {
      const ofLeader = await this.info({ signal, timeoutMs: READ_PROMPT_MS }, leader).catch(() =>
        throwIfAborted(signal),
      );
      newest = Math.max(height, ofLeader?.height ?? 0);
    }
    if (leader !== null && newest < pin.height) await this.certified.followRecovery();
    return pin.height;
  }

  /**
   * A place of an earlier ledger of this name would be waited for in silence, or be in the middle of this one. Rejects
   * with `CHANNEL_MISMATCH`.
   */
  async #requirePlace(place: Place, options: ReadOptions): Promise<void> {
    const { number, hash, channelId } = place;
    const { pin } = this.#options;
    if (channelId !== undefined && pin.channelId !== channelId) throw pin.mismatchOf(channelId);
    const found = await this.requireBlock(number, options)
      .then(() => this.knownBlock(number, options))
      .catch(nullIfMissing);
    if (found?.hash !== hash) throw this.#notInThisLedger(place, found);
  }

  /**
   * Rejects with `BLOCK_NOT_FOUND` if the channel has no block of this number yet. The leader decides, because another
   * orderer may lag behind. Without a leader there is no decision.
   */
  async requireBlock(number: number, options: ReadOptions): Promise<void> {
    const found = await this.info(options);
    if (number < found.height || found.leader === null) return;
    const { height } = found.state === 'leader' ? found : await this.info(options, found.leader);
    if (number < height) return;
    const { channel, channelId } = found;
    const message =
      `${channel} has ${height} blocks, so no reader can have seen block ${number} of it: the channel was probably ` +
      `removed and created again. Its id is ${channelId}. Read from block 0, or check the server address.`;
    throw cairnError('BLOCK_NOT_FOUND', { channel, channelId, height, message });
  }

  #chain(): Check<VerifiedBlock> {
    const verify = this.#verifier.createStreamVerifier(({ number, hash }) =>
      this.#requireNotLost(number, toHex(hash)),
    );
    return async (bytes, number) => {
      const block = this.#verifier.signatures.read(bytes, number);
      return this.#present(block, await verify(block));
    };
  }

  /**
   * Rejects with `CHANNEL_MISMATCH` if `cairn recover` has lost a block that a stream has passed on: the reader has to
   * know, because a new block has its number. Without a recovery, it is the next block that is false.
   */
  async #requireNotLost(number: number, hash: string): Promise<void> {
    try {
      // The way to the newest configuration leads over every recovery.
      await this.knownBlock((await this.info({})).configNumber, {});
      if (this.#verifier.signatures.recoveryUpTo(number) === null) return;
      const present = await this.knownBlock(number, {}).catch(nullIfMissing);
      if (present?.hash !== hash) throw this.#notInThisLedger({ number, hash }, present);
    } catch (error) {
      // Without an answer, the caller's own judgement of the next block stands.
      if (isMismatch(error)) throw error;
    }
  }

  /** The error for a place that is not in this ledger, which has `found` there. */
  #notInThisLedger({ number, hash }: Place, found: VerifiedBlock | null): CairnError {
    const { pin, channel } = this.#options;
    const here = found === null ? 'does not exist' : `has the hash ${found.hash}`;
    const since = this.#verifier.signatures.recoveryUpTo(number);
    const message =
      since === null
        ? `This place is in another ledger: block ${number} has the hash ${hash} there, and ${here} in ${channel} ` +
          `with the channel id ${pin.channelId}. Read from block 0, or check the server address.`
        : `Block ${number} with the hash ${hash} is not in ${channel} any longer, where it ${here}: \`cairn recover\` has ` +
          `lost the blocks from ${since} on. Undo what they have changed in your data, and read again from block ${since}.`;
    return cairnError('CHANNEL_MISMATCH', { channel, channelId: pin.channelId!, message });
  }

  /** Checks the channel and the hash chain. */
  #headerChain(): Check<HeaderJson> {
    let newestHash: string | null = null;
    let unlinked = 0;
    return async (bytes, number) => {
      const header = headerIn(bytes, this.#options.pin);
      if (header === null || header.number !== number) return null;
      if (newestHash !== null && header.previousHash !== newestHash) {
        if (++unlinked >= STRANGE_REPLIES_MAX) await this.#requireNotLost(number - 1, newestHash);
        return null;
      }
      newestHash = header.hash;
      unlinked = 0;
      return header;
    };
  }

  async #fetchVerified(
    source: Source,
    name: BlockName,
    options: BlockOptions,
    exists = false,
  ): Promise<VerifiedBlock> {
    const fetching = this.#fetch(source, name, options, exists);
    const number = typeof name === 'number' ? name : null;
    return this.#present(...(await this.#verifier.verify(fetching, number, options)));
  }

  #present(block: Block, { after, certified, checkSignature }: Verification): VerifiedBlock {
    this.#identity ??= {
      channel: parseChannelName(this.#options.channel),
      channelId: asHash(fromHex(this.#options.pin.channelId!)),
    };
    const { channel, channelId } = this.#identity;
    // A config block is named by its own configuration, which omits a proposer that it removes.
    const nameOf = (nodeId: number) => after && nodeNameOf(after.config.config, nodeId);
    return createVerifiedBlock(block, { channel, channelId, nameOf }, certified, checkSignature);
  }

  /** `exists`: another block or an answer names it, so an orderer without it is behind. */
  #fetch(source: Source, name: BlockName, options: BlockOptions, exists = false): Promise<Block> {
    const { waitMs = READ_WAIT_MS } = options;
    const isReceived = typeof name === 'number' && name < this.#options.pin.height;
    const isKnown = exists || (isReceived && source.isNamed !== true);
    const read = (message: BusMessage) => {
      const number = typeof name === 'number' ? name : null;
      const block = this.#verifier.signatures.read(bytesIn(message), number);
      if (name !== 'config' || block.header.kind === 'config') return block;
      throw badReply('the newest config block is not one');
    };
    const headers = {
      [headerNames.accept]: contentTypes.bytes,
      [headerNames.waitMs]: String(waitMs),
      ...pinHeaders(this.#options.pin),
    };
    const attemptTimeoutMs = READ_ATTEMPT_TIMEOUT_MS - READ_WAIT_MS + waitMs;
    // An orderer waits for a block that is not there yet.
    const isPrompt = isKnown || typeof name !== 'number';
    const payload = utf8(String(name));
    const question = { payload, headers, attemptTimeoutMs, read, isKnown, isPrompt };
    return this.#ask(source, question, options);
  }

  #ask<T>(
    source: Source,
    question: Omit<Question<T>, keyof Source | 'pin' | 'signal' | 'timeoutMs'>,
    { timeoutMs, signal }: ReadOptions,
  ): Promise<T> {
    const { pin } = this.#options;
    return ask(this.#ports, { ...source, ...question, pin, timeoutMs }, signal);
  }

  #source(verb: 'fetch' | 'info', orderer?: string): Source {
    const { channel, subjects, pin } = this.#options;
    if (orderer === undefined) {
      return { subject: subjects[verb](channel), unserved: notServed(pin) };
    }
    if (!isName(orderer)) {
      const message = `${JSON.stringify(orderer)} is not the name of an orderer.`;
      throw cairnError('MALFORMED_REQUEST', { channel, message });
    }
    const subject =
      verb === 'fetch' ? subjects.fetchFrom(channel, orderer) : subjects.infoFrom(channel, orderer);
    const message = `Orderer ${orderer} does not serve ${channel}, or is not running. See \`cairn status\`.`;
    return { subject, unserved: refusal('NOT_FOUND', { channel, message }), isNamed: true };
  }
}

function bytesIn(message: BusMessage): Uint8Array {
  if (message.header(headerNames.contentType) === contentTypes.bytes) return message.payload;
  throw badReply('the reply is not a block in binary form');
}

const blockNames: readonly unknown[] = ['newest', 'oldest', 'config'];

function checkBlockName(name: BlockName): void {
  if (typeof name === 'number' ? isCount(name) : blockNames.includes(name)) return;
  const shown =
    typeof name === 'object' || typeof name === 'bigint' ? kindOf(name) : JSON.stringify(name);
  const message = `${shown} is not a block number. Request newest, oldest, config or a whole number from 0.`;
  throw cairnError('BAD_NUMBER', { message });
}
