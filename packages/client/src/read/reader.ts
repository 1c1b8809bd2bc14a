/**
 * Reads blocks, block streams and channel information, from any orderer or from a specific one.
 *
 * Every block is verified before it is returned, unless the application opts out.
 */
import {
  asHash,
  authorsOf,
  type Block,
  type BlockNaming,
  type Crypto,
  fromHex,
  type HeaderJson,
  isName,
  nodeNameOf,
  parseChannelName,
  type Transaction,
  toHex,
  utf8,
} from '@cairn/ledger';
import {
  type BusMessage,
  CairnError,
  cairnError,
  contentTypes,
  formatKeyQuery,
  headerNames,
  type InfoReply,
  isCount,
  type KeyQuery,
  refusal,
  type Subjects,
  type TransactionReply,
} from '@cairn/transport';
import {
  blockChecks,
  checkOptions,
  kindOf,
  malformed,
  proveChecks,
  readChecks,
  treeChecks,
} from '../checks.ts';
import {
  READ_ATTEMPT_TIMEOUT_MS,
  READ_WAIT_MS,
  STRANGE_REPLIES_MAX,
  TIMEOUT_MS_DEFAULT,
} from '../limits.ts';
import type { BlockOptions, Place, ProveOptions, ReadOptions, TreeOptions } from '../options.ts';
import { type ChannelPin, isMismatch, pinHeaders } from '../pin.ts';
import { type AskingPorts, ask, type Question, signalsOf } from '../request/asking.ts';
import { countDown, Deadline, waitWithin } from '../request/deadline.ts';
import { notServed } from '../request/presence.ts';
import {
  badReply,
  headerIn,
  infoIn,
  noteUpdate,
  presentInfo,
  transactionReplyIn,
} from '../request/replies.ts';
import { eitherSignal } from '../request/signals.ts';
import type { LiveStream } from '../stream/live-stream.ts';
import { type Check, type StreamRange, streamBlocks } from '../stream/stream.ts';
import { findFirstSince } from '../stream/time-range.ts';
import type { CertifiedBlocks, TreeReadOptions } from '../verify/certified-blocks.ts';
import {
  ChannelVerifier,
  type Verification,
  type VerifiedExcerpt,
} from '../verify/channel-verifier.ts';
import { hasCode } from '../verify/fork-error.ts';
import { nullIfMissing } from '../verify/tree-source.ts';
import { splitBatch } from './block-batch.ts';
import { createKeyReplyParser, type KeyPage } from './key-replies.ts';
import { asBuffer, createVerifiedBlock, type VerifiedBlock } from './verified-block.ts';

/**
 * A partitioned orderer reports no leader even if the channel has one. The channel is assumed to
 * have no leader only after this many such replies.
 */
const LEADERLESS_MAX = 2;

/** How long `follow` waits for a leader: the longest delay that a timer supports. */
const FOLLOW_WAIT_MS = 2 ** 31 - 1;

/** Only a leader that has passed a quorum check knows that no later block exists. */
const isFromLeader = ({ leader, state }: InfoReply): boolean =>
  leader !== null && state === 'leader';

export type BlockName = number | 'newest' | 'oldest' | 'config';

export interface ReaderOptions {
  readonly channel: string;
  readonly subjects: Subjects;
  readonly pin: ChannelPin;
  readonly crypto: Crypto;
  readonly genesis: Uint8Array | null;
  readonly state: string | null;
  /** If false, blocks are decoded but not verified. */
  readonly verify: boolean;
}

type Source = Pick<Question<unknown>, 'subject' | 'unserved' | 'isNamed'>;

const NOTHING = new Uint8Array(0);

/**
 * An orderer can reply that it does not have a block that is known to exist. After this many such
 * replies, the reader checks whether `cairn recover` discarded the block.
 */
const BEHIND_MAX = 3;

export class ChannelReader {
  readonly #options: ReaderOptions;
  readonly #ports: AskingPorts;
  readonly #verifier: ChannelVerifier;
  readonly #live: Readonly<Record<LiveStream['content'], LiveStream>>;
  /** The blocks that several consumers receive, by their bytes. */
  readonly #sharedBlocks = new WeakMap<Uint8Array, Block>();
  #identity: Pick<BlockNaming, 'channel' | 'channelId'> | null = null;

  constructor(options: ReaderOptions, ports: AskingPorts) {
    this.#options = options;
    this.#ports = ports;
    const idle = { ports, subjects: options.subjects, pin: options.pin, live: null, cursors: 0 };
    this.#live = { bytes: { ...idle, content: 'bytes' }, header: { ...idle, content: 'header' } };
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
    if (options.certified === true && !this.#options.verify) {
      throw malformed('The option certified cannot be used on a channel with verify: false.');
    }
    return this.#fetchVerified(this.#source('fetch', orderer), name, options);
  }

  /** See `ChannelClient.batchOf`. */
  async batch(orderer: string, from: number, blocksMax: number): Promise<Uint8Array[]> {
    checkBlockName(from);
    const { signatures } = this.#verifier;
    const read = (message: BusMessage): Uint8Array[] => {
      requireBytes(message);
      const intact: Uint8Array[] = [];
      try {
        for (const bytes of splitBatch(message, blocksMax)) {
          signatures.checkRoot(signatures.read(bytes, from + intact.length));
          intact.push(asBuffer(bytes));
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

  /** Fetches a block that is known to exist, because another block or `info` refers to it. */
  async knownBlock(number: number, options: ReadOptions): Promise<VerifiedBlock> {
    return this.#fetchVerified(this.#source('fetch'), number, options, true);
  }

  /**
   * Fetches a config block that is known to exist, and the hash of the block that set its settings.
   * That hash is null with `verify: false`.
   */
  async configBlock(number: number, options: ReadOptions) {
    const fetching = this.#fetch(this.#source('fetch'), number, options, true);
    const verifying = this.#verifier.verify(fetching, number, options);
    const [block, verification] = await waitWithin(this.#ports.clock, options, verifying);
    const settledBy = verification.after && toHex(verification.after.config.settledBy);
    return { block: this.#toVerifiedBlock(block, verification), settledBy };
  }

  async info(options: ReadOptions, orderer?: string): Promise<InfoReply> {
    if (!(options instanceof Deadline)) checkOptions('info', options, readChecks);
    const { pin } = this.#options;
    const { receiptHeight } = pin;
    const leaderless: InfoReply[] = [];
    const read = this.#withRecoveryCheck((message) => {
      const info = infoIn(message, pin);
      if (orderer !== undefined) return info;
      if (info.leader !== null) return presentInfo(info, pin, receiptHeight);
      // Without a leader the height may be stale. The caller can tell from `leader` being null.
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

  /** See `ChannelClient.height`. */
  async height(options: ReadOptions): Promise<number> {
    checkOptions('height', options, readChecks);
    return (await this.#confirmedInfo(options)).height;
  }

  /** Retries until the leader answers, or until any orderer reports that it has block `number`. */
  #confirmedInfo(options: ReadOptions, number = Number.POSITIVE_INFINITY): Promise<InfoReply> {
    const { pin, channel } = this.#options;
    const { receiptHeight } = pin;
    const read = this.#withRecoveryCheck((message) => {
      const info = infoIn(message, pin);
      if (number < info.height) return info;
      if (isFromLeader(info)) return presentInfo(info, pin, receiptHeight);
      const why = `The newest block of ${channel} is unknown because no leader is reachable. Retry, or read blocks by number: at least ${info.height} exist.`;
      throw cairnError('NO_LEADER', { channel, message: why });
    });
    return this.#ask(this.#source('info'), { payload: NOTHING, read, isPrompt: true }, options);
  }

  async transaction(id: string, options: ReadOptions): Promise<TransactionReply> {
    const { channel, subjects, pin } = this.#options;
    if (!(options instanceof Deadline)) checkOptions('transaction', options, readChecks);
    if (typeof id !== 'string') {
      const message = `An id must be a string, not ${kindOf(id)}.`;
      throw cairnError('BAD_ID', { channel, message });
    }
    const source = { subject: subjects.transaction(channel), unserved: () => notServed(pin) };
    const read = this.#withRecoveryCheck((message) => transactionReplyIn(message, pin, id));
    return this.#ask(source, { payload: utf8(id), id, read, isPrompt: true }, options);
  }

  /** Fetches and verifies one page of a key's versions. */
  async keyPage(query: KeyQuery, options: ReadOptions): Promise<KeyPage<VerifiedExcerpt>> {
    const { crypto, pin } = this.#options;
    const limits = countDown(this.#ports.clock, options);
    const read = this.#withRecoveryCheck(createKeyReplyParser(crypto, pin, query));
    const payload = utf8(formatKeyQuery(query));
    const question = { payload, headers: pinHeaders(pin), read, isPrompt: true };
    const page = await this.#ask(this.#source('fetch'), question, limits);
    const verifying = this.#verifier.verifyExcerpts(page.entries, limits);
    return { ...page, entries: await waitWithin(this.#ports.clock, limits, verifying) };
  }

  /**
   * Wraps a reply parser. An orderer that lags catches up quickly, so if replies keep reporting a
   * missing block, this checks whether `cairn recover` discarded the block.
   */
  #withRecoveryCheck<T>(read: (message: BusMessage) => T): (message: BusMessage) => T {
    let behind = 0;
    return (message) => {
      try {
        return read(message);
      } catch (error) {
        // If `followRecovery` finds a fork, the next call that verifies a block reports the fork.
        if (hasCode(error, 'NO_ANSWER') && ++behind === BEHIND_MAX) {
          this.certified.followRecovery().catch(() => {});
        }
        throw error;
      }
    };
  }

  async prove(id: string, options: ProveOptions): Promise<string> {
    checkOptions('prove', options, proveChecks);
    const { channel } = this.#options;
    const limits = countDown(this.#ports.clock, options);
    const { state, block, index } = await this.transaction(id, limits);
    if (block !== undefined && index !== undefined) {
      const remaining = { ...limits, state: options.state };
      return this.certified.prove({ id, block, index }, undefined, remaining).catch((error) => {
        if (!hasCode(error, 'NOT_CERTIFIED', 'NO_ANSWER')) throw error;
        const message = `${id} is in block ${block} of ${channel}, but no majority of the voters has signed the block in time. Check \`cairn status\` and retry.`;
        throw cairnError('NOT_CERTIFIED', { channel, id, message }, error);
      });
    }
    const message =
      state === 'pending'
        ? `The transaction ${id} is not in a block of ${channel} yet. Retry later.`
        : `No block of ${channel} contains the transaction ${id}.`;
    throw cairnError('BLOCK_NOT_FOUND', { channel, id, message });
  }

  isSignedByAuthor(transaction: Transaction): boolean {
    const { crypto, pin } = this.#options;
    if (pin.channelId === null) return false;
    return authorsOf(crypto).isSigned(transaction, asHash(fromHex(pin.channelId)));
  }

  get certified(): CertifiedBlocks {
    return this.#verifier.certified;
  }

  /** Fetches a checkpoint, proof or tile of the block tree, without verifying it. */
  async tree(request: string, options: TreeOptions): Promise<Uint8Array> {
    checkOptions('readTree', options, treeChecks);
    return this.#readTree(request, { ...options, waitMs: options.waitMs ?? READ_WAIT_MS });
  }

  #readTree(request: string, options: TreeReadOptions): Promise<Uint8Array> {
    const { waitMs, finalCode, isKnown } = options;
    const headers = { [headerNames.waitMs]: String(waitMs), ...pinHeaders(this.#options.pin) };
    // For a proof, the orderer waits twice: for the block, and then for its certification.
    const attemptTimeoutMs = READ_ATTEMPT_TIMEOUT_MS + 2 * waitMs;
    const read = ({ payload }: BusMessage) => {
      if (request.startsWith('update')) noteUpdate(payload, this.#options.pin);
      return asBuffer(payload);
    };
    const isPrompt = isKnown === true || waitMs === 0;
    const retries = { attemptTimeoutMs, finalCode, isKnown, isPrompt };
    const question = { payload: utf8(request), headers, read, ...retries };
    return this.#ask(this.#source('fetch'), question, options);
  }

  stream(range: StreamRange): AsyncGenerator<VerifiedBlock, void, undefined> {
    return this.#stream(range, this.#live.bytes, this.#chain());
  }

  headers(range: StreamRange): AsyncGenerator<HeaderJson, void, undefined> {
    return this.#stream(range, this.#live.header, this.#headerChain());
  }

  async *#stream<T extends Pick<HeaderJson, 'kind'>>(
    range: StreamRange,
    live: LiveStream,
    check: Check<T>,
  ): AsyncGenerator<T, void, undefined> {
    const { signal, release } = eitherSignal(this.#ports.closed, range.signal);
    try {
      const { clock } = this.#ports;
      const limits = { signal, timeoutMs: range.stallTimeoutMs ?? undefined };
      const checkInTime: Check<T> = (...block) => waitWithin(clock, limits, check(...block));
      for await (const places of this.#resolve(range, limits)) {
        const options = { ...range, ...places, signal };
        for await (const block of streamBlocks(live, options, checkInTime)) {
          if (range.kind === undefined || block.kind === range.kind) yield block;
        }
      }
    } catch (error) {
      if (isMismatch(error)) live.pin.giveUpFor(error.refusal.channelId);
      throw error;
    } finally {
      release();
    }
  }

  /**
   * Resolves the bounds of a range to block numbers, so that the stream can resume after an
   * interruption. Without a leader, a range that ends at `newest` has two parts: the blocks that are
   * known to exist, and the rest once a leader has confirmed the height.
   */
  async *#resolve({ from, to, onStart }: StreamRange, limits: ReadOptions) {
    if (typeof from === 'number') checkBlockName(from);
    if (typeof to === 'number') checkBlockName(to);
    const { clock, timeoutMs: requestMs = TIMEOUT_MS_DEFAULT } = this.#ports;
    const { signal, timeoutMs: stallMs } = limits;
    const timeoutMs = stallMs === undefined ? FOLLOW_WAIT_MS : Math.min(stallMs, requestMs);
    const beganMs = clock.wallMs();
    const known = await waitWithin(clock, limits, this.extent({ signal }));
    const confirmed = async () =>
      known.isConfirmed ? known.height : await this.height({ signal, timeoutMs });
    const first = async (): Promise<number> => {
      if (from === 'oldest') return 0;
      if (typeof from === 'number') {
        if (known.isConfirmed && from > known.height) await this.requireBlock(from - 1, { signal });
        return from;
      }
      if (typeof from === 'object') {
        await waitWithin(clock, limits, this.#requirePlace(from, { signal }));
        return from.number + 1;
      }
      const height = await confirmed();
      if (from === 'newest') return height - 1;
      if (height <= known.height) return height;
      // Blocks that a new leader committed while this call was waiting for it must not be skipped.
      return (await findFirstSince(this, beganMs, { from: known.height, signal })).first;
    };
    const start = await first();
    await onStart?.(start);
    yield { from: start, to: to === 'newest' ? known.height - 1 : to };
    if (to === 'newest') yield { from: Math.max(start, known.height), to: (await confirmed()) - 1 };
  }

  /**
   * Returns the first block that is not pruned, and the channel's height. Unless `isConfirmed` is
   * true, the height is only a lower bound.
   */
  async extent(options: ReadOptions) {
    const { pin } = this.#options;
    const info = await this.info(options);
    const isConfirmed = isFromLeader(info);
    if (isConfirmed && info.height < pin.height) {
      await waitWithin(this.#ports.clock, options, this.certified.followRecovery());
    }
    return { kept: info.kept ?? 0, height: pin.height, isConfirmed };
  }

  /**
   * Rejects with `CHANNEL_MISMATCH` if the position belongs to an earlier ledger with the same
   * name. The stream would otherwise wait silently or start in the middle of this ledger.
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

  /** See `ChannelClient.requireBlock`. */
  async requireBlock(number: number, options: ReadOptions): Promise<void> {
    checkOptions('requireBlock', options, readChecks);
    const { channel, channelId, height } = await this.#confirmedInfo(options, number);
    if (number < height) return;
    const message =
      `${channel} has ${height} blocks, so no reader can have seen block ${number} of it: the channel was probably ` +
      `removed and created again. Its id is ${channelId}. Read from block 0, or check the server address.`;
    throw cairnError('BLOCK_NOT_FOUND', { channel, channelId, height, message });
  }

  #chain(): Check<VerifiedBlock> {
    const verify = this.#verifier.createStreamVerifier(({ number, hash }) =>
      this.#requireNotLost(number, toHex(hash)),
    );
    return async (bytes, number, isShared) => {
      const block = this.#sharedBlocks.get(bytes) ?? this.#verifier.signatures.read(bytes, number);
      if (isShared) this.#sharedBlocks.set(bytes, block);
      const verification = await verify(block, isShared);
      return this.#toVerifiedBlock(isShared ? copyOf(block) : block, verification);
    };
  }

  /**
   * Rejects with `CHANNEL_MISMATCH` if `cairn recover` discarded a block that the stream already
   * delivered. The application must be told, because a new block has taken that number. If there
   * was no recovery, this resolves, and the caller rejects the next block for breaking the hash
   * chain.
   */
  async #requireNotLost(number: number, hash: string): Promise<void> {
    try {
      // Verify the latest config block, which makes the verifier discover every recovery before it.
      await this.knownBlock((await this.info({})).configNumber, {});
      if (this.#verifier.signatures.recoveryUpTo(number) === null) return;
      const present = await this.knownBlock(number, {}).catch(nullIfMissing);
      if (present?.hash !== hash) throw this.#notInThisLedger({ number, hash }, present);
    } catch (error) {
      // If this check is inconclusive, the caller still rejects the next block.
      if (isMismatch(error)) throw error;
    }
  }

  /**
   * Returns the error for a position (a block number and hash) that is not in this ledger. `found`
   * is this ledger's block with that number, or null if there is no such block.
   */
  #notInThisLedger({ number, hash }: Place, found: VerifiedBlock | null): CairnError {
    const { pin, channel } = this.#options;
    const here = found === null ? 'does not exist' : `has the hash ${found.hash}`;
    const since = this.#verifier.signatures.recoveryUpTo(number);
    const message =
      since === null
        ? `This position belongs to a different ledger: block ${number} has the hash ${hash} there, and ${here} in ${channel} ` +
          `with the channel id ${pin.channelId}. Read from block 0, or check the server address.`
        : `Block ${number} with the hash ${hash} is not in ${channel} any longer, where it ${here}: \`cairn recover\` has ` +
          `lost the blocks from ${since} on. Roll back their effects on your data, and read again from block ${since}.`;
    return cairnError('CHANNEL_MISMATCH', { channel, channelId: pin.channelId!, message });
  }

  /** Returns a check for header streams, which verifies the channel id and the hash chain. */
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
    const verifying = this.#verifier.verify(fetching, number, options, source.isNamed);
    return this.#toVerifiedBlock(...(await waitWithin(this.#ports.clock, options, verifying)));
  }

  #toVerifiedBlock(
    block: Block,
    { after, certified, checkSignature }: Verification,
  ): VerifiedBlock {
    this.#identity ??= {
      channel: parseChannelName(this.#options.channel),
      channelId: asHash(fromHex(this.#options.pin.channelId!)),
    };
    const { channel, channelId } = this.#identity;
    // Proposer names come from the configuration that is in effect after the block. The proposer of
    // a config block therefore has no name if that block removes it from the channel.
    const nameOf = (nodeId: number) => after && nodeNameOf(after.config.config, nodeId);
    return createVerifiedBlock(block, { channel, channelId, nameOf }, certified, checkSignature);
  }

  /**
   * Set `exists` if the block is known to exist. An orderer that does not have the block is then
   * treated as lagging.
   */
  #fetch(source: Source, name: BlockName, options: BlockOptions, exists = false): Promise<Block> {
    const { waitMs = READ_WAIT_MS } = options;
    const isReceived = typeof name === 'number' && name < this.#options.pin.height;
    const isKnown = exists || (isReceived && source.isNamed !== true);
    const read = (message: BusMessage) => {
      const number = typeof name === 'number' ? name : null;
      const block = this.#verifier.signatures.read(requireBytes(message), number);
      if (name !== 'config' || block.header.kind === 'config') return block;
      throw badReply('the reply is not a config block');
    };
    const headers = {
      [headerNames.accept]: contentTypes.bytes,
      [headerNames.waitMs]: String(waitMs),
      ...pinHeaders(this.#options.pin),
    };
    const attemptTimeoutMs = READ_ATTEMPT_TIMEOUT_MS - READ_WAIT_MS + waitMs;
    // The reply may take longer if the orderer has to wait for a future block.
    const isPrompt = isKnown || typeof name !== 'number';
    const payload = utf8(String(name));
    const question = { payload, headers, attemptTimeoutMs, read, isKnown, isPrompt };
    return this.#ask(source, question, options);
  }

  #ask<T>(
    source: Source,
    question: Omit<Question<T>, keyof Source | 'pin' | 'signals' | 'timeoutMs'>,
    { timeoutMs, signal }: ReadOptions,
  ): Promise<T> {
    const { pin } = this.#options;
    const signals = signalsOf(this.#ports, signal);
    return ask(this.#ports, { pin, timeoutMs, signals, ...source, ...question });
  }

  #source(verb: 'fetch' | 'info', orderer?: string): Source {
    const { channel, subjects, pin } = this.#options;
    if (orderer === undefined) {
      return { subject: subjects[verb](channel), unserved: () => notServed(pin) };
    }
    if (!isName(orderer)) {
      const message = `${JSON.stringify(orderer)} is not the name of an orderer.`;
      throw cairnError('MALFORMED_REQUEST', { channel, message });
    }
    const subject = subjects[`${verb}From`](channel, orderer);
    const message = `Orderer ${orderer} does not serve ${channel}, or is not running. See \`cairn status\`.`;
    return { subject, unserved: () => refusal('NOT_FOUND', { channel, message }), isNamed: true };
  }
}

/** Payloads are mutable views, so consumers must not share their bytes. */
function copyOf(block: Block): Block {
  const bytes = Buffer.from(block.bytes);
  return { ...block, bytes, body: { ...block.body, bytes } };
}

function requireBytes(message: BusMessage): Uint8Array {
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
