/**
 * Verifies blocks in the browser instead of trusting the gateway's description of them.
 *
 * These checks detect a member or a disk that serves incorrect blocks. They do not protect against
 * a malicious gateway, which also serves this code. For that, use a client that pins the channel
 * id.
 */
import { BlockVerifier, ChannelPin } from '@cairn/client/verification';
import {
  asHash,
  type Block,
  bytesOfBlockJson,
  type ChainState,
  equalBytes,
  fromHex,
  type HeaderJson,
  jsonOfHeader,
  nobleCrypto,
  nodeNameOf,
  parseChannelName,
  toHex,
  transactionAt,
} from '@cairn/ledger';
import { ApiError, blockBytes, blockRange, type ChannelInfo } from './api.ts';
import { type BlockCertificate, Certification } from './certification.ts';

export interface Check {
  readonly name: 'bytes' | 'transactions' | 'signature' | 'link' | 'certified';
  /** Null if the check passed. */
  readonly fault: string | null;
}

export interface CheckedBlock {
  /** Null if the bytes are not a block of this channel. */
  readonly header: HeaderJson | null;
  readonly block: Block | null;
  readonly byteCount: number;
  /** The checks that ran, up to and including the first failure. */
  readonly checks: readonly Check[];
}

export const faultIn = ({ checks }: CheckedBlock): string | null =>
  checks.find(({ fault }) => fault !== null)?.fault ?? null;

export const isCertified = ({ checks }: CheckedBlock): boolean =>
  checks.some(({ name, fault }) => name === 'certified' && fault === null);

/** Returns the block, for a page that cannot show a fault next to it. Throws if it has one. */
export function requireVerified(checked: CheckedBlock): Block {
  const fault = faultIn(checked);
  if (fault !== null) throw new Error(`A block failed verification. ${fault}`);
  return checked.block!;
}

/** Also checks the id, because a gateway could point to another transaction in a valid block. */
export function transactionIn(checked: CheckedBlock, index: number, id: string) {
  const fault = faultIn(checked);
  const body = checked.block?.body;
  const transaction = body && index < body.count ? transactionAt(body, index) : null;
  if (fault !== null || transaction?.id === id) return { fault, transaction };
  const other = `Block ${checked.header?.number} has a different transaction at this position, not ${id}.`;
  return { fault: other, transaction: null };
}

const CACHE_SIZE_MAX = 100;

type Cache<T> = Map<number, Promise<T>>;

/** Caches a result, but not a failure. Evicts the oldest entry when the cache is full. */
function cached<T>(cache: Cache<T>, number: number, load: () => Promise<T>): Promise<T> {
  const known = cache.get(number);
  if (known !== undefined) return known;
  const loading = load();
  cache.set(number, loading);
  loading.catch(() => cache.delete(number));
  if (cache.size > CACHE_SIZE_MAX) cache.delete(cache.keys().next().value!);
  return loading;
}

export class ChannelVerification {
  readonly certification: Certification;
  readonly #channel: ChannelInfo;
  readonly #verifier: BlockVerifier;
  readonly #checked = new Map<number, Promise<CheckedBlock>>();
  /** Lets all rows of a block share one request for its proof. */
  readonly #certificates = new WeakMap<Block, Promise<BlockCertificate>>();
  /** Each block is needed twice: for its own checks, and for the link check of its successor. */
  readonly #fetched = new Map<number, Promise<Uint8Array>>();

  constructor(channel: ChannelInfo) {
    this.#channel = channel;
    this.certification = new Certification(channel);
    this.#verifier = new BlockVerifier({
      channel: channel.channel,
      crypto: nobleCrypto,
      pin: new ChannelPin(channel.channel, channel.channelId),
      genesis: null,
      fetch: (number) => blockBytes(channel, number),
    });
  }

  /** Rejects with an `ApiError` if the block cannot be fetched. */
  check(number: number): Promise<CheckedBlock> {
    return cached(this.#checked, number, () => this.#check(number));
  }

  #fetch(number: number): Promise<Uint8Array> {
    return cached(this.#fetched, number, () => blockBytes(this.#channel, number));
  }

  /**
   * Fetches the missing blocks of a range in one request. The range must fit in the cache. A block
   * that the response lacks is fetched separately.
   */
  prefetch(first: number, last: number): void {
    // The link check needs the previous block. The JSON of block 0 lacks part of its header.
    let [from, to] = [Math.max(1, first - 1), last];
    while (this.#fetched.has(from)) from++;
    while (this.#fetched.has(to)) to--;
    if (from >= to) return;
    const range = blockRange(this.#channel, from, to);
    for (let number = from; number <= to; number++) {
      const bytes = () => range.then((blocks) => bytesOfBlockJson(blocks[number - from]!));
      cached(this.#fetched, number, () => bytes().catch(() => blockBytes(this.#channel, number)));
    }
  }

  /**
   * Runs `check`, then compares the block with the certified block of the same number, because a
   * single orderer could sign a conflicting block. The `certified` check is omitted if the block is
   * not certified yet.
   */
  async checkCertified(number: number): Promise<CheckedBlock> {
    const checked = await this.check(number);
    if (checked.block === null || faultIn(checked) !== null) return checked;
    const { block } = checked;
    const pending = this.#certificates.get(block) ?? this.#certificateOf(block);
    this.#certificates.set(block, pending);
    const certificate = await pending;
    if (certificate?.fault !== null) this.#certificates.delete(block);
    if (certificate === null) return checked;
    return { ...checked, checks: [...checked.checks, { name: 'certified', ...certificate }] };
  }

  /** A certified block vouches for the previous hash in it, so consecutive blocks need one proof. */
  async #certificateOf({ header: { number }, hash }: Block): Promise<BlockCertificate> {
    if (this.#fetched.has(number + 1) && this.certification.covers(number + 1)) {
      const next = await this.checkCertified(number + 1).catch(() => null);
      const isLinked = next?.header?.previousHash === toHex(hash);
      if (isLinked && isCertified(next)) return { fault: null };
    }
    return await this.certification.certificateOf(number, hash);
  }

  async #check(number: number): Promise<CheckedBlock> {
    const fetching = this.#fetch(number);
    // Prefetch the block for the link check, which reports any failure.
    if (number > 0) this.#fetch(number - 1).catch(() => {});
    const bytes = await fetching;
    const checks: Check[] = [];
    /** Returns null if this check or an earlier check fails. */
    const run = async <T>(name: Check['name'], check: () => T | Promise<T>): Promise<T | null> => {
      if (checks.some(({ fault }) => fault !== null)) return null;
      try {
        const result = await check();
        checks.push({ name, fault: null });
        return result;
      } catch (error) {
        // An `ApiError` is not a verification failure. The caller reports it as a fetch error.
        if (error instanceof ApiError) throw error;
        checks.push({ name, fault: error instanceof Error ? error.message : String(error) });
        return null;
      }
    };
    const block = await run('bytes', () => this.#verifier.read(bytes, number));
    await run('transactions', () => this.#verifier.checkRoot(block!));
    const state = await run('signature', () => this.#verifier.verify(block!));
    await run('link', () => this.#checkLink(block!));
    const header = block && this.#headerOf(block, state);
    return { header, block, byteCount: bytes.length, checks };
  }

  async #checkLink({ header }: Block): Promise<void> {
    if (header.number === 0) return;
    const number = header.number - 1;
    const before = this.#verifier.read(await this.#fetch(number), number);
    if (equalBytes(before.hash, header.previousHash)) return;
    const found = `Block ${number} has the hash ${toHex(before.hash)}`;
    throw new Error(`${found}, but this block's previous hash is ${toHex(header.previousHash)}.`);
  }

  #headerOf(block: Block, state: ChainState | null): HeaderJson {
    return jsonOfHeader(block, {
      channel: parseChannelName(this.#channel.channel),
      channelId: asHash(fromHex(this.#channel.channelId)),
      nameOf: (id) => (state === null ? null : nodeNameOf(state.config.config, id)),
    });
  }
}
