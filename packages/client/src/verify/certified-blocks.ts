/**
 * Checks blocks and receipts against the Merkle tree that a majority of the voters has certified,
 * and fetches proofs from that tree. `channel-verifier.ts` decides which blocks are checked.
 *
 * A block is checked with the inclusion path in its reply, or with the tile that holds its hash. A
 * path is cheaper for scattered reads, and a tile for reads that are close together. A missing or
 * wrong path decides nothing: the block is then checked with its tile.
 *
 * After `cairn recover`, the voters sign a new history, and no proof signed by the previous voters
 * (a handover) links it to the old history. A reader that has verified the old history switches to
 * the new one if the channel's administrators approved the recovery (see `findState`). Without
 * approval, a single key could have forged the recovery. Newer blocks are then verified by their
 * signatures alone, and a block that contradicts the old certified tree is rejected with
 * `PIN_NEEDED`.
 */
import {
  blockLeaf,
  type Checkpoint,
  type Crypto,
  checkPosition,
  checkProof,
  equalBytes,
  type Hash,
  LedgerError,
  splitHashes,
  type Transaction,
  toHex,
  utf8Decode,
  verifyInclusion,
  type WalkedBlock,
} from '@cairn/ledger';
import { getOrCreate } from '@cairn/platform';
import type { Clock } from '@cairn/platform/clock';
import { CairnError, cairnError, formatFetchRequest, parseFetchRequest } from '@cairn/transport';
import { Deadline } from '../call/deadline.ts';
import {
  CHECKPOINT_RETRY_POLICY,
  CURRENT_TREE,
  PROMPT,
  type RetryPolicy,
  SHARED_TREE,
} from '../retry/retry-policy.ts';
import { CertifiedHeight } from './certified-height.ts';
import { type FoundState, findState, type StateSource } from './find-state.ts';
import { hasCode, isHarmless, unverified } from './fork-error.ts';
import { type FromSeveralOptions, fromSeveral } from './from-several.ts';
import { LightClient, type LightClientOptions } from './light-client.ts';
import { proofSince } from './proof-endings.ts';
import { type LightFetch, nullIfMissing, TreeSource } from './tree-source.ts';
import { type CertifiedRange, isInRange, VerifiedTiles } from './verified-tiles.ts';
import { parseState, trustFromGenesis } from './verify-proof.ts';

export interface TreeReadOptions {
  /** By default, a request with a `waitMs` is a long poll. */
  readonly policy?: RetryPolicy;
  /** See `ChannelRequest.isKnown`. */
  readonly isKnown?: boolean;
  /** Omit it if a bad reply is retried, because each attempt must be able to reach any orderer. */
  readonly detour?: 'tile' | 'proof' | undefined;
  /** How long the orderer waits for the block and for its certification. */
  readonly waitMs: number;
}

export interface CertifiedBlocksOptions {
  readonly channel: string;
  readonly crypto: Crypto;
  readonly clock: Clock;
  readonly genesis: () => Promise<Uint8Array>;
  readonly state: string | null;
  /** Called with the channel's new height when `cairn recover` has discarded blocks. */
  readonly recovered: (height: number) => void;
  /** The default timeout for requests. */
  readonly timeoutMs?: number | undefined;
  readonly read: (
    request: string,
    deadline: Deadline,
    options: TreeReadOptions,
  ) => Promise<Uint8Array>;
}

export type LightOptions = Pick<LightClientOptions, 'state' | 'checkpoint' | 'signatures'>;

export interface ClaimedPosition {
  readonly id: string;
  readonly block: number;
  readonly index: number;
  readonly blockHash?: string;
  readonly timestampMs?: number;
}

/** The verified checkpoint against which the paths in a reply are checked. */
export interface PathAnchor {
  readonly light: LightClient;
  readonly checkpoint: Checkpoint;
}

/** The work that was started for a block's check before the block itself was requested. */
export interface PlannedCheck {
  /** If set, the request should ask for the block's inclusion path. */
  readonly anchor?: PathAnchor | undefined;
  readonly range?: Promise<CertifiedRange | null> | undefined;
}

const NO_WAIT: TreeReadOptions = { waitMs: 0, policy: CURRENT_TREE };
const BRIEF_RETRY: TreeReadOptions = { waitMs: 0, policy: SHARED_TREE };

/** The longest that a search for a recovery delays a verification error. */
export const RECOVERY_WAIT_MS = 4_000;
const RECOVERY_POLL_MS = 500;

/** How long `findState` waits for a checkpoint that covers the newest block. */
const CATCH_UP_WAIT_MS = 2_000;

type ReadHeight = (deadline: Deadline) => Promise<number>;

const TREE_RETRIES: FromSeveralOptions = {
  answersMax: 3,
  isBadAnswer: (error) => hasCode(error, 'NOT_CERTIFIED', 'PIN_NEEDED', 'VERIFICATION_FAILED'),
};

export class CertifiedBlocks {
  readonly height: CertifiedHeight;
  readonly #options: CertifiedBlocksOptions;
  readonly #tree: TreeSource;
  /** Each light client follows one history, so it needs its own tile cache. */
  readonly #tiles = new WeakMap<LightClient, VerifiedTiles>();
  readonly #streamChecks = new Map<string, Promise<CertifiedRange | null>>();
  /** Limits the work that belongs to no single call. */
  readonly #shared: Deadline;
  readonly #tileFetches = new Map<string, Promise<Uint8Array>>();
  #light: Promise<LightClient> | null = null;
  #genesis: Promise<Uint8Array> | null = null;
  #following: Promise<Recovery> | null = null;
  #recoveries = 0;
  /** The light client that verified `height`. */
  #current: LightClient | null = null;
  /** False while replies lack the requested path, as those of orderers up to release 0.10 do. */
  #expectsPaths = true;

  constructor(options: CertifiedBlocksOptions) {
    this.#options = options;
    this.#shared = Deadline.forVerification(options);
    this.#tree = new TreeSource(options.crypto, (request) => this.#fetch(request));
    this.height = new CertifiedHeight(options.clock, () => this.#refresh());
  }

  async #refresh(): Promise<void> {
    try {
      // Skip fetching the genesis block if the channel has no checkpoint.
      if (this.#light === null) await this.#fetch('checkpoint');
      await this.#update(await this.light());
    } catch (error) {
      // These are the errors that an update produces when it encounters a different history.
      const mayBeRecovered = hasCode(error, 'PIN_NEEDED', 'STALE', 'NOT_CERTIFIED');
      if (!mayBeRecovered || (await this.followRecovery()) !== 'followed') throw error;
    }
  }

  async #update(light: LightClient): Promise<void> {
    const { height, signedAtMs } = await light.update({ maxAgeMs: Number.POSITIVE_INFINITY });
    this.#current = light;
    this.height.head = { height, signedAtMs, configNumber: light.trust.number };
  }

  /**
   * The number of `cairn recover` operations that this reader has accepted. A receipt from before a
   * recovery may refer to a discarded block.
   */
  get recoveries(): number {
    return this.#recoveries;
  }

  /**
   * Detects whether a recovery replaced the trusted history, and switches to the new history if it
   * was approved.
   */
  followRecovery(): Promise<Recovery> {
    this.#following ??= this.#followRecovery().finally(() => {
      this.#following = null;
    });
    return this.#following;
  }

  /**
   * For a moment after `cairn recover`, no orderer has a checkpoint of the new history. The wait is
   * bounded, so that a forger cannot suppress the alarm by withholding checkpoints.
   */
  async #awaitRecovery(): Promise<Recovery> {
    const wait = this.#shared.step(RECOVERY_WAIT_MS);
    for (;;) {
      const recovery = await this.followRecovery();
      if (recovery !== 'unknown' || wait.hasExpired()) return recovery;
      await new Promise<void>((resolve) => this.#options.clock.after(RECOVERY_POLL_MS, resolve));
    }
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
      return error instanceof CairnError && error.retryable ? 'unknown' : 'none';
    }
  }

  light(): Promise<LightClient> {
    this.#light ??= this.#openLight({}, SHARED_TREE).catch((error) => {
      this.#light = null;
      throw error;
    });
    return this.#light;
  }

  /** Creates a separate light client for the application, over the same connection. */
  openLight(options: LightOptions): Promise<LightClient> {
    return this.#openLight(options, CHECKPOINT_RETRY_POLICY);
  }

  /** `updatePolicy` applies to the requests for a checkpoint that extends the client's own. */
  async #openLight(options: LightOptions, updatePolicy: RetryPolicy): Promise<LightClient> {
    const { state = this.#options.state } = options;
    const fetch = (request: string) => {
      const policy = parseFetchRequest(request).kind === 'update' ? updatePolicy : SHARED_TREE;
      return this.#fetch(request, this.#shared, { waitMs: 0, policy });
    };
    return new LightClient({ ...(await this.#source()), fetch, ...options, state });
  }

  /**
   * Returns the state that `cairn channel info --state` prints. The new state must extend `before`,
   * if given.
   */
  async findState(before: string | null, readHeight: ReadHeight): Promise<FoundState> {
    return findState(await this.#source(), before, (light) => this.#catchUp(light, readHeight));
  }

  async #catchUp(light: LightClient, readHeight: ReadHeight): Promise<boolean> {
    const deadline = this.#shared.step(CATCH_UP_WAIT_MS);
    try {
      const height = await readHeight(deadline);
      // Any orderer can answer an update, including one that lags, so it can take several.
      while (light.checkpoint!.size < height) {
        if (deadline.hasExpired()) return false;
        // Unlike an update, a request for a proof waits until the block is certified.
        await this.#proofOf({ block: height - 1 }, deadline, 'proof');
        await light.update();
      }
      return true;
    } catch (error) {
      // A channel without a quorum still has a trusted state.
      if (isHarmless(error) && !hasCode(error, 'PIN_NEEDED', 'VERIFICATION_FAILED')) return false;
      throw error;
    }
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

  #fetch(request: string, deadline = this.#shared, options = BRIEF_RETRY): Promise<Uint8Array> {
    // A majority has signed this tree, so an orderer that is missing one of the tree's tiles is
    // lagging.
    const isKnown = parseFetchRequest(request).kind === 'tile';
    return this.#options.read(request, deadline, { ...options, isKnown });
  }

  /** A tile never changes, so concurrent reads share their first request for it. */
  readonly #fetchSharedTile = (path: string): Promise<Uint8Array> =>
    getOrCreate(this.#tileFetches, path, () => {
      const fetching = this.#fetch(path, this.#shared, { ...BRIEF_RETRY, detour: 'tile' });
      return fetching.finally(() => this.#tileFetches.delete(path));
    });

  /** Chooses between a path and a tile for a block that is about to be requested. */
  planCheck(number: number): PlannedCheck {
    const anchor = this.#anchor;
    if (anchor === undefined || !this.height.covers(number)) return {};
    if (this.#prefersTile(anchor, number)) return { range: this.prefetchRange(number) };
    // Keep asking for paths, in order to notice when they become available.
    return this.#expectsPaths ? { anchor } : { anchor, range: this.prefetchRange(number) };
  }

  /**
   * Returns the first attempt for `requireHash` once the block has arrived, or undefined if the
   * block was not known to be certified.
   */
  completeCheck(
    { anchor, range }: PlannedCheck,
    block: WalkedBlock,
    path: Uint8Array | undefined,
  ): Promise<CertifiedRange | null> | undefined {
    if (anchor === undefined) return range;
    const proved = this.#rangeFromPath(anchor, block, path);
    this.#expectsPaths = proved !== undefined;
    return proved ?? range ?? this.prefetchRange(block.header.number);
  }

  /** Returns the anchor for a request whose blocks are unknown, unless tiles will probably do. */
  planExcerpts(): PathAnchor | undefined {
    const anchor = this.#anchor;
    return anchor && this.#tilesOf(anchor.light).isWarm ? undefined : anchor;
  }

  /** Returns the first attempt for `requireHash`, or undefined if the block's tile should be used. */
  checkExcerpt(
    anchor: PathAnchor | undefined,
    head: WalkedBlock,
    path: Uint8Array | undefined,
  ): Promise<CertifiedRange> | undefined {
    const current = this.#anchor;
    const { number } = head.header;
    if (current === undefined || !this.height.covers(number)) return undefined;
    if (this.#prefersTile(current, number) || anchor === undefined) return undefined;
    return this.#rangeFromPath(anchor, head, path);
  }

  get #anchor(): PathAnchor | undefined {
    const light = this.#current;
    return light?.checkpoint ? { light, checkpoint: light.checkpoint } : undefined;
  }

  #prefersTile({ light, checkpoint }: PathAnchor, number: number): boolean {
    return this.#tilesOf(light).countRead(checkpoint, number);
  }

  /** Returns a range of just this block if the path leads from the block to the anchor's root. */
  #rangeFromPath(
    { light, checkpoint: { size: treeSize, root } }: PathAnchor,
    { header: { number: index }, hash }: WalkedBlock,
    path: Uint8Array | undefined,
  ): Promise<CertifiedRange> | undefined {
    // A recovery that was accepted since the request may have discarded the anchor's blocks.
    if (path === undefined || light !== this.#current) return undefined;
    const { crypto } = this.#options;
    const leaf = blockLeaf(crypto, hash);
    const claim = { leaf, index, treeSize, proof: splitHashes(path), root };
    if (!verifyInclusion(crypto, claim)) return undefined;
    return Promise.resolve({ first: index, leaves: leaf });
  }

  prefetchRange(number: number): Promise<CertifiedRange | null> {
    const range = this.#fetchRange(number, this.#fetchSharedTile);
    // If the block itself cannot be fetched, nobody awaits the range.
    range.catch(() => {});
    return range;
  }

  async #fetchRange(number: number, fetch: LightFetch): Promise<CertifiedRange | null> {
    const light = await this.light();
    return this.#tilesOf(light).rangeOf(light.checkpoint!, number, fetch);
  }

  #tilesOf(light: LightClient): VerifiedTiles {
    return getOrCreate(this.#tiles, light, () => new VerifiedTiles(this.#options.crypto));
  }

  /**
   * Rejects with `VERIFICATION_FAILED` unless the certified block with this number has this hash.
   * Returns the range that contains the block, or null if a proof was used instead of tiles.
   */
  async requireHash(
    number: number,
    hash: Hash,
    deadline = this.#shared,
    prefetched?: Promise<CertifiedRange | null>,
  ): Promise<CertifiedRange | null> {
    const { channel, crypto } = this.#options;
    const light = await this.light();
    const recoveries = this.#recoveries;
    const isCovered = this.height.covers(number);
    const step = deadline.step();
    const matches = (range: CertifiedRange | null): boolean =>
      range !== null && isInRange(crypto, range, number, hash);
    if (isCovered) {
      const attempt = prefetched ?? this.#fetchRange(number, this.#fetchSharedTile);
      const range = await attempt.catch(nullIfNoReply);
      if (matches(range)) return range;
      const recovery = await this.#awaitRecovery();
      if (recoveries !== this.#recoveries) return this.requireHash(number, hash, deadline);
      if (recovery === 'unproved') throw unapprovedRecoveryError(channel, number);
    }
    return await fromSeveral(async () => {
      if (isCovered) {
        const range = await this.#fetchRange(number, (path) => this.#fetch(path, step, NO_WAIT));
        if (matches(range)) return range;
      } else {
        const text = await this.#proofOf({ block: number }, step);
        if (equalBytes((await light.verifyBlock(number, text)).hash, hash)) return null;
      }
      const message =
        `Block ${number} of ${channel} differs from the block that a majority of the voters certified: ` +
        `it has the hash ${toHex(hash)}. Do not use it; compare the members with \`cairn verify\`.`;
      throw cairnError('VERIFICATION_FAILED', { channel, message });
    }, TREE_RETRIES);
  }

  /** Like `requireHash`, but streams that check the same hash concurrently share the requests. */
  requireStreamedHash(number: number, hash: Hash): Promise<CertifiedRange | null> {
    const key = `${number} ${toHex(hash)}`;
    const checks = this.#streamChecks;
    const check =
      checks.get(key) ?? this.requireHash(number, hash).finally(() => checks.delete(key));
    checks.set(key, check);
    return check;
  }

  /**
   * Fetches and verifies the proof of a transaction. `position` is the position that an orderer
   * reported, and `transaction` is the content, if the caller has it. Rejects with `FALSE_RECEIPT`
   * if the transaction is not at that position.
   */
  async prove(
    position: ClaimedPosition,
    transaction: Transaction | undefined,
    deadline: Deadline,
    state?: string,
  ): Promise<string> {
    // After a recovery, use a new light client. The proof's recipient starts from the genesis block
    // or the given trusted state, and does not know about later recoveries.
    const light = this.#recoveries === 0 ? this.light() : this.openLight({});
    const proof = light.then((opened) =>
      this.#prove(opened, position, transaction, deadline, state),
    );
    return deadline.wait(proof);
  }

  /**
   * Rejects with `FALSE_RECEIPT` if a majority of the voters certified something else at that
   * position.
   */
  async confirm(receipt: ClaimedPosition): Promise<void> {
    await this.#prove(await this.light(), receipt, undefined, this.#shared);
  }

  async #prove(
    light: LightClient,
    position: ClaimedPosition,
    transaction: Transaction | undefined,
    deadline: Deadline,
    state?: string,
  ): Promise<string> {
    const { channel } = this.#options;
    const given = await this.#proofOf(
      { block: position.block, position: position.index },
      deadline,
      'proof',
    );
    const { text, check } = await (state === undefined
      ? this.#proofFrom(light, position.block, given)
      : this.#proofSince(state, given));
    const result = check(transaction);
    const { id, block, index } = position;
    const falseReceipt = (certified: string): CairnError => {
      const message =
        `An orderer reported that ${id} is transaction ${index} of block ${block} of ${channel}. ` +
        `The voters have certified ${certified}.`;
      return cairnError('FALSE_RECEIPT', { channel, id, message });
    };
    if (result instanceof LedgerError) {
      // If the proof is valid without the expected content, the voters certified a transaction with
      // different content.
      const isOther = transaction && !(check() instanceof LedgerError);
      if (isOther) throw falseReceipt(`different content at that position: ${result.message}`);
      const message = `The proof of ${id} in ${channel} is not valid: ${result.message}.`;
      throw cairnError('VERIFICATION_FAILED', { channel, id, message });
    }
    const { blockHash, timestampMs } = result;
    const isThere = result.id === id && result.index === index;
    if (!isThere || (position.blockHash ?? blockHash) !== blockHash) {
      throw falseReceipt(`${result.id} at that position, in block ${blockHash}`);
    }
    if ((position.timestampMs ?? timestampMs) === timestampMs) return text;
    throw falseReceipt(`a different timestamp for this block: ${timestampMs}`);
  }

  /** The light client verifies the block, and each note's signatures only once. */
  async #proofFrom(light: LightClient, block: number, text: string): Promise<ProofToCheck> {
    const { trust, proof } = await light.verifyBlock(block, text);
    const check = (transaction?: Transaction) => {
      const found = checkPosition(this.#options.crypto, proof, trust, transaction);
      return found instanceof LedgerError ? found : { id: found.transaction.id, ...found.position };
    };
    return { text, check };
  }

  /** Adapts a proof for a recipient whose newest trusted state is `state`. */
  async #proofSince(state: string, given: string): Promise<ProofToCheck> {
    const { channel, crypto } = this.#options;
    const genesis = await this.#readGenesis();
    try {
      const root = parseState(crypto, trustFromGenesis(crypto, genesis), state);
      const text = await proofSince(root, given, this.#tree);
      const check = (transaction?: Transaction) =>
        checkProof(text, { crypto, genesis, state: root, transaction });
      return { text, check };
    } catch (error) {
      throw unverified(`Cannot build a proof in ${channel} from the given state`, error, channel);
    }
  }

  /**
   * Fetches the proof for a block that is known to exist, because of a receipt, an earlier read or
   * the certified height.
   */
  async #proofOf(
    target: { readonly block: number; readonly position?: number },
    deadline: Deadline,
    detour?: 'proof',
  ): Promise<string> {
    const { channel, read } = this.#options;
    const readOptions = { waitMs: 1_000, policy: PROMPT, isKnown: true, detour };
    const request = formatFetchRequest({ kind: 'proof', ...target });
    const text = await read(request, deadline, readOptions).catch(nullIfMissing);
    if (text === null) throw cairnError('NOT_CERTIFIED', { channel });
    return utf8Decode(text) ?? '';
  }
}

interface ProofToCheck {
  readonly text: string;
  /** Verifies the proof, and that it contains this transaction if one is given. */
  check(transaction?: Transaction): Required<ClaimedPosition> | LedgerError;
}

/** `unproved` means that the new history is valid, but no administrator approved the recovery. */
type Recovery = 'none' | 'followed' | 'unproved' | 'unknown';

function unapprovedRecoveryError(channel: string, number: number): CairnError {
  const message =
    `\`cairn recover\` restarted ${channel} with a new history that no administrator of the channel approved: ` +
    `block ${number} differs from the previously certified block, or cannot be compared with it. Compare the keys that ` +
    `\`cairn channel info -c ${channel} --state\` prints, and open the channel with this \`state\`.`;
  return cairnError('PIN_NEEDED', { channel, message });
}

function nullIfNoReply(error: unknown): null {
  if (!isHarmless(error)) throw error;
  return null;
}
