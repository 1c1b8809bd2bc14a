/**
 * Compares blocks and receipts with the tree that a majority of the voters has certified, and gives
 * proofs from it. `channel-verifier.ts` says which blocks are compared.
 *
 * After `cairn recover`, the voters sign another history, to which no handover leads. A reader that has verified the
 * old one goes on with the new one if the administrators of the chain approved the recovery (`findState`). Otherwise
 * one key could have made it: then newer blocks are verified by signatures alone, and a block that contradicts
 * what a majority had certified is refused with `PIN_NEEDED`.
 */
import {
  type Crypto,
  checkProof,
  equalBytes,
  type Hash,
  LedgerError,
  type Root,
  type Transaction,
  toHex,
  utf8Decode,
} from '@cairn/ledger';
import type { Clock } from '@cairn/platform';
import { type CairnError, cairnError } from '@cairn/transport';
import { TIMEOUT_MS_DEFAULT } from '../limits.ts';
import type { ProveOptions, ReadOptions } from '../options.ts';
import type { Question } from './asking.ts';
import { CertifiedHeight } from './certified-height.ts';
import { type FoundState, findState, type StateSource } from './find-state.ts';
import { hasCode, isHarmless, unverified } from './fork-error.ts';
import { type FromSeveralOptions, fromSeveral } from './from-several.ts';
import { LightClient, type LightClientOptions } from './light-client.ts';
import { proofSince } from './proof-endings.ts';
import { nullIfMissing, TreeSource } from './tree-source.ts';
import { type CertifiedRange, isInRange, VerifiedTiles } from './verified-tiles.ts';
import { parseState, trustIn } from './verify-proof.ts';

export interface TreeReadOptions
  extends ReadOptions,
    Pick<Question<unknown>, 'finalCode' | 'isKnown'> {
  /** How long an orderer waits for a block and for its signatures. */
  readonly waitMs: number;
}

export interface CertifiedBlocksOptions {
  readonly channel: string;
  readonly crypto: Crypto;
  readonly clock: Clock;
  readonly genesis: () => Promise<Uint8Array>;
  readonly state: string | null;
  /** `cairn recover` has lost blocks, and the channel has so many now. */
  readonly recovered: (height: number) => void;
  /** For questions that name no other time. */
  readonly timeoutMs?: number | undefined;
  readonly read: (request: string, options: TreeReadOptions) => Promise<Uint8Array>;
}

export type LightOptions = Pick<LightClientOptions, 'state' | 'checkpoint' | 'signatures'>;

export interface TransactionPlace {
  readonly id: string;
  readonly block: number;
  readonly index: number;
  readonly blockHash?: string;
  readonly timestampMs?: number;
}

const AT_ONCE = { waitMs: 0, timeoutMs: 2_000, finalCode: 'NOT_CERTIFIED' } as const;

const OF_THE_TREE: FromSeveralOptions = {
  answersMax: 3,
  isBadAnswer: (error) => hasCode(error, 'NOT_CERTIFIED', 'PIN_NEEDED', 'VERIFICATION_FAILED'),
};

export class CertifiedBlocks {
  readonly height: CertifiedHeight;
  readonly #options: CertifiedBlocksOptions;
  readonly #tree: TreeSource;
  /** Each light client follows one history, so it needs its own tile cache. */
  readonly #tiles = new WeakMap<LightClient, VerifiedTiles>();
  #light: Promise<LightClient> | null = null;
  #genesis: Promise<Uint8Array> | null = null;
  #following: Promise<Recovery> | null = null;
  #recoveries = 0;

  constructor(options: CertifiedBlocksOptions) {
    this.#options = options;
    this.#tree = new TreeSource(options.crypto, (request) => this.#fetch(request));
    this.height = new CertifiedHeight(options.clock, () => this.#refresh());
  }

  async #refresh(): Promise<void> {
    try {
      // Without checkpoints, block 0 need not be fetched.
      if (this.#light === null) await this.#fetch('checkpoint');
      await this.#update(await this.light());
    } catch (error) {
      // An update that meets another history fails in one of these ways.
      const mayBeRecovered = hasCode(error, 'PIN_NEEDED', 'STALE', 'NOT_CERTIFIED');
      if (!mayBeRecovered || (await this.followRecovery()) !== 'followed') throw error;
    }
  }

  async #update(light: LightClient): Promise<void> {
    const { height, signedAtMs } = await light.update({ maxAgeMs: Number.POSITIVE_INFINITY });
    this.height.head = { height, signedAtMs, configNumber: light.trust.number };
  }

  /** So many recoveries were followed: a receipt from before may be for a block that was lost. */
  get recoveries(): number {
    return this.#recoveries;
  }

  /** Whether a recovery has replaced the history that is believed here, and goes on with the new one if it may. */
  followRecovery(): Promise<Recovery> {
    this.#following ??= this.#followRecovery().finally(() => {
      this.#following = null;
    });
    return this.#following;
  }

  async #followRecovery(): Promise<Recovery> {
    try {
      const before = await this.light();
      const source = await this.#source();
      const { state, isProved } = await findState(source, before.state);
      const light = new LightClient({ ...source, state });
      if (light.trust.origin === before.trust.origin) return 'none';
      this.#options.recovered(light.checkpoint!.size);
      if (!isProved) return 'unproved';
      await this.#update(light);
      this.#light = Promise.resolve(light);
      this.#recoveries++;
      return 'followed';
    } catch (error) {
      if (!isHarmless(error)) throw error;
      return 'none';
    }
  }

  light(): Promise<LightClient> {
    this.#light ??= this.openLight({}).catch((error) => {
      this.#light = null;
      throw error;
    });
    return this.#light;
  }

  /** A light client of its own for the application, over the same connection. */
  async openLight(options: LightOptions): Promise<LightClient> {
    return new LightClient({ ...(await this.#source()), state: this.#options.state, ...options });
  }

  /** What `cairn channel info --state` prints. `before` is an older state, which the new one continues. */
  async findState(before: string | null): Promise<FoundState> {
    return findState(await this.#source(), before);
  }

  async #source(): Promise<StateSource> {
    const { crypto, clock } = this.#options;
    const fetch = (request: string) => this.#fetch(request);
    return { genesis: await this.#readGenesis(), crypto, now: () => clock.wallMs(), fetch };
  }

  #readGenesis(): Promise<Uint8Array> {
    this.#genesis ??= this.#options.genesis().catch((error) => {
      this.#genesis = null;
      throw error;
    });
    return this.#genesis;
  }

  #fetch(request: string, options: ReadOptions = AT_ONCE): Promise<Uint8Array> {
    // Of a tree that a majority has signed, an orderer without this part is behind.
    const isKnown = request.startsWith('tile');
    return this.#options.read(request, { ...AT_ONCE, ...options, isKnown });
  }

  /**
   * Starts fetching the tile of a certified block, as a first attempt for `requireHash`. Returns
   * undefined if the block is not known to be certified.
   */
  prefetchRange(number: number, options: ReadOptions): Promise<CertifiedRange | null> | undefined {
    if (!this.height.covers(number)) return undefined;
    const timeoutMs = Math.min(AT_ONCE.timeoutMs, options.timeoutMs ?? AT_ONCE.timeoutMs);
    const range = this.#fetchRange(number, () => ({ timeoutMs, signal: options.signal }));
    // If the block itself cannot be fetched, nobody awaits the range.
    range.catch(() => {});
    return range;
  }

  async #fetchRange(number: number, options: () => ReadOptions): Promise<CertifiedRange | null> {
    const light = await this.light();
    const tiles = this.#tiles.get(light) ?? new VerifiedTiles(this.#options.crypto);
    this.#tiles.set(light, tiles);
    return tiles.rangeOf(light.checkpoint!, number, (request) => this.#fetch(request, options()));
  }

  /**
   * Rejects with `VERIFICATION_FAILED` unless the certified block with this number has this hash.
   * Returns the range that contains the block, or null if a proof was used instead of tiles.
   */
  async requireHash(
    number: number,
    hash: Hash,
    options: ReadOptions = {},
    prefetched?: Promise<CertifiedRange | null>,
  ): Promise<CertifiedRange | null> {
    const { channel, clock, crypto, timeoutMs: defaultMs = TIMEOUT_MS_DEFAULT } = this.#options;
    const light = await this.light();
    const recoveries = this.#recoveries;
    const isCovered = this.height.covers(number);
    const deadlineMs = clock.monotonicMs() + (options.timeoutMs ?? defaultMs);
    const within = (longestMs: number) => (): ReadOptions => {
      const leftMs = Math.max(1, deadlineMs - clock.monotonicMs());
      return { ...options, timeoutMs: Math.min(longestMs, leftMs) };
    };
    const matches = (range: CertifiedRange | null): boolean =>
      range !== null && isInRange(crypto, range, number, hash);
    if (isCovered) {
      // Keep the first attempt short: if a recovery replaced the tree, no orderer has its tiles.
      const attempt = prefetched ?? this.#fetchRange(number, within(AT_ONCE.timeoutMs));
      const range = await attempt.catch(nullIfUnanswered);
      if (matches(range)) return range;
      const recovery = await this.followRecovery();
      if (recoveries !== this.#recoveries) return this.requireHash(number, hash, options);
      if (recovery === 'unproved') throw unapproved(channel, number);
    }
    const untilDeadline = within(Number.POSITIVE_INFINITY);
    return await fromSeveral(async () => {
      if (isCovered) {
        const range = await this.#fetchRange(number, untilDeadline);
        if (matches(range)) return range;
      } else {
        const text = await this.#proofOf(String(number), untilDeadline());
        if (equalBytes((await light.verifyBlock(number, text)).hash, hash)) return null;
      }
      const message =
        `Block ${number} of ${channel} is not the one that a majority of the voters has certified: ` +
        `it has the hash ${toHex(hash)}. Do not use it; compare the members with \`cairn verify\`.`;
      throw cairnError('VERIFICATION_FAILED', { channel, message });
    }, OF_THE_TREE);
  }

  /**
   * The text that proves a transaction, verified. `place` is where an orderer says that it is; `transaction`
   * are its bytes, if the caller has them. Rejects with `FALSE_RECEIPT` if it is not there.
   */
  async prove(
    place: TransactionPlace,
    transaction: Transaction | undefined,
    options: ProveOptions,
  ): Promise<string> {
    // The readers of the proof have block 0 or the given state, and have followed no recovery since.
    const light = this.#recoveries === 0 ? this.light() : this.openLight({});
    return this.#prove(await light, place, transaction, options);
  }

  /** Rejects with `FALSE_RECEIPT` if a majority of the voters has certified something else there. */
  async confirm(receipt: TransactionPlace): Promise<void> {
    await this.#prove(await this.light(), receipt, undefined, {});
  }

  async #prove(
    light: LightClient,
    place: TransactionPlace,
    transaction: Transaction | undefined,
    { state, ...options }: ProveOptions,
  ): Promise<string> {
    const { channel, crypto } = this.#options;
    const given = await this.#proofOf(`${place.block} ${place.index}`, options);
    const genesis = await this.#readGenesis();
    const [text, root] = await (state === undefined
      ? proofFrom(light, place.block, given)
      : this.#proofSince(state, genesis, given));
    const wanted = { crypto, genesis, state: root };
    const verdict = checkProof(text, { ...wanted, transaction });
    const { id } = place;
    if (verdict instanceof LedgerError) {
      // Then it is no damaged answer: the voters have certified other bytes.
      const isOther = transaction && !(checkProof(text, wanted) instanceof LedgerError);
      if (isOther) throw falseReceipt(channel, place, `other bytes there: ${verdict.message}`);
      const message = `The proof of ${id} in ${channel} is not valid: ${verdict.message}.`;
      throw cairnError('VERIFICATION_FAILED', { channel, id, message });
    }
    const { blockHash, timestampMs } = verdict;
    const isThere = verdict.id === id && verdict.index === place.index;
    if (!isThere || (place.blockHash ?? blockHash) !== blockHash) {
      throw falseReceipt(channel, place, `${verdict.id} there, in block ${blockHash}`);
    }
    if ((place.timestampMs ?? timestampMs) === timestampMs) return text;
    throw falseReceipt(channel, place, `another time for this block: ${timestampMs}`);
  }

  /** For a reader who has this state, and nothing newer. */
  async #proofSince(state: string, genesis: Uint8Array, text: string): Promise<[string, Root]> {
    const { channel, crypto } = this.#options;
    try {
      const root = parseState(crypto, trustIn(crypto, genesis), state);
      return [await proofSince(root, text, this.#tree), root];
    } catch (error) {
      throw unverified(`No proof in ${channel} follows from the given state`, error, channel);
    }
  }

  /** Of a block that is known to exist, because a receipt, a reader or the certified height names it. */
  async #proofOf(place: string, options: ReadOptions): Promise<string> {
    const { channel, read } = this.#options;
    const wish = { ...options, waitMs: 1_000, isKnown: true };
    const text = await read(`proof ${place}`, wish).catch(nullIfMissing);
    if (text === null) throw cairnError('NOT_CERTIFIED', { channel });
    return utf8Decode(text) ?? '';
  }
}

function falseReceipt(channel: string, place: TransactionPlace, certified: string): CairnError {
  const { id, block, index } = place;
  const message =
    `An orderer said that ${id} is transaction ${index} of block ${block} of ${channel}. ` +
    `The voters have certified ${certified}.`;
  return cairnError('FALSE_RECEIPT', { channel, id, message });
}

async function proofFrom(light: LightClient, block: number, text: string): Promise<[string, Root]> {
  const { trust, proof } = await light.verifyBlock(block, text);
  return [text, { trust, checkpoint: proof.checkpoint }];
}

/** `unproved`: the new history is valid, but no administrator has approved it. */
type Recovery = 'none' | 'followed' | 'unproved';

function unapproved(channel: string, number: number): CairnError {
  const message =
    `\`cairn recover\` has let ${channel} go on with another history, which no administrator of the channel approved: ` +
    `block ${number} is not the one that a majority had certified, or cannot be compared with it. Compare the keys that ` +
    `\`cairn channel info -c ${channel} --state\` prints, and open the channel with this \`state\`.`;
  return cairnError('PIN_NEEDED', { channel, message });
}

function nullIfUnanswered(error: unknown): null {
  if (!isHarmless(error)) throw error;
  return null;
}
