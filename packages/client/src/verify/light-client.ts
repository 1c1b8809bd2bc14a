/**
 * Follows a channel without trusting the orderer, gateway or cache that replies. Each checkpoint
 * must extend the previous one and be signed by a majority of the voters. The client starts from
 * the genesis block, and learns new voters from handovers that the previous voters signed.
 *
 *   FORKED      a majority signed two histories; the error carries the evidence
 *   STALE       no majority has signed within the requested time
 *   PIN_NEEDED  the voters changed without a handover, as after `cairn recover`
 *
 * Invariant: the state changes only after every check has passed.
 */
import {
  asHash,
  blockLeaf,
  type Certified,
  type Checkpoint,
  type Cosigner,
  type Crypto,
  certifiersOf,
  checkpointText,
  configBlockIn,
  equalBytes,
  formatNote,
  type Hash,
  isCosignerName,
  isInTree,
  isSignedState,
  keyIdOf,
  LedgerError,
  majoritySignedAtMs,
  nobleCrypto,
  oldRootIn,
  orThrow,
  type ParsedProof,
  type ProofSignature,
  parseProof,
  type Root,
  rootEndingWith,
  type SignedCheckpoint,
  shareClass,
  signatureTypes,
  type Trust,
  TwoHistoriesError,
  toHex,
  trustAfter,
  unsignedStateConflict,
  verifyConsistency,
} from '@cairn/ledger';
import { type CairnError, cairnError, type ErrorCode } from '@cairn/transport/errors';
import { rejectConditions } from '../compat/released-options.ts';
import { hasCode, unverified } from './fork-error.ts';
import { type FromSeveralOptions, fromSeveral } from './from-several.ts';
import { blockIn, type LightFetch, readConfigHistory, TreeSource } from './tree-source.ts';
import {
  formatState,
  parseState,
  parseTrustedCheckpoint,
  trustFromGenesis,
} from './verify-proof.ts';

/** The options of a `LightClient`. */
export interface LightClientOptions {
  /** The bytes of the genesis block. */
  readonly genesis: Uint8Array;
  /**
   * The `state` of an earlier light client. By default, the client starts from the genesis block.
   */
  readonly state?: string | null;
  /** A newer checkpoint from an administrator of the channel, to resume after `PIN_NEEDED`. */
  readonly checkpoint?: string | null;
  readonly fetch: LightFetch;
  /** The number of voters that must have signed. The default and minimum is a majority. */
  readonly signatures?: number;
  readonly crypto?: Crypto;
  /** Returns the Unix time in milliseconds. */
  readonly now?: () => number;
}

/** The options of `LightClient.update`. */
export interface UpdateOptions {
  /** The maximum age of the checkpoint's signatures. Defaults to 300,000. */
  readonly maxAgeMs?: number;
}

/** The latest verified checkpoint. */
export interface CertifiedHead {
  readonly channel: string;
  readonly channelId: string;
  /** The number of certified blocks. */
  readonly height: number;
  /** The root of the Merkle tree over these blocks, in hex. */
  readonly root: string;
  /** A majority of the voters signed at or after this time. */
  readonly signedAtMs: number;
  readonly voters: readonly ProofSignature[];
}

export interface CertifiedBlock {
  readonly hash: Hash;
  readonly proof: ParsedProof;
  /** The voters that signed the proof's checkpoint. */
  readonly trust: Trust;
}

const CHECKPOINT_AGE_MS_MAX = 300_000;
/** Each member adds its own signature, so one checkpoint arrives in as many notes as members. */
const VERIFIED_NOTES_MAX = 32;
export const UPDATE_OPTIONS: readonly (keyof UpdateOptions)[] = ['maxAgeMs'];
export const LIGHT_OPTIONS: readonly (keyof LightClientOptions)[] = [
  'genesis',
  'state',
  'checkpoint',
  'fetch',
  'signatures',
  'crypto',
  'now',
];

const CHECKPOINT_RETRIES: FromSeveralOptions = {
  answersMax: 5,
  isBadAnswer: (error) => hasCode(error, 'VERIFICATION_FAILED', 'STALE', 'PIN_NEEDED'),
  // Prefer an error from an honest orderer to one caused by an invalid reply.
  saysLittle: (error) => hasCode(error, 'VERIFICATION_FAILED'),
};

/**
 * Tracks a channel's certified height, and verifies that the channel has only been appended to.
 * Create one with `ChannelClient.light`, or with `fetchFromLog` to read from a gateway. Save
 * `state` between runs. Its calls take no `signal`.
 */
export class LightClient {
  readonly #crypto: Crypto;
  readonly #tree: TreeSource;
  readonly #now: () => number;
  readonly #signatures: number;
  readonly #genesis: Trust;
  #state: Root;
  /**
   * Recent notes whose signatures were verified, by their full text, and the voters trusted at that
   * time. Successive proofs from one orderer contain the same note.
   */
  readonly #verifiedNotes = new Map<string, Certified & { readonly before: Trust }>();
  #certifiedTrust: Trust | null = null;
  /** A checkpoint supplied by the application, whose configuration has not been fetched yet. */
  #supplied: SignedCheckpoint | null;
  /** Resolves when all updates that have been requested so far have ended. */
  #updates: Promise<unknown> = Promise.resolve();

  /**
   * Creates a light client that starts from the genesis block, or from a saved `state`. Throws
   * `VERIFICATION_FAILED` if the genesis block, state or checkpoint is invalid.
   */
  constructor(options: LightClientOptions) {
    rejectConditions('LightClient', options, LIGHT_OPTIONS);
    const { genesis, state = null, checkpoint = null, crypto = nobleCrypto } = options;
    this.#crypto = crypto;
    this.#tree = new TreeSource(crypto, options.fetch);
    this.#now = options.now ?? Date.now;
    this.#signatures = Number(options.signatures ?? 0);
    if (Number.isNaN(this.#signatures)) {
      const message = 'signatures must be an integer: the number of voters that must have signed.';
      throw cairnError('MALFORMED_REQUEST', { message });
    }
    this.#genesis = trustFromGenesis(crypto, genesis);
    this.#state = { trust: this.#genesis, checkpoint: null };
    try {
      if (state !== null) this.#state = parseState(crypto, this.#genesis, state);
      const given = checkpoint === null ? null : parseTrustedCheckpoint(checkpoint);
      this.#supplied = given !== null && isNewer(given, this.#state) ? given : null;
    } catch (error) {
      throw unverified('The given checkpoint cannot be used', error);
    }
  }

  /** The serialized state. Store it between runs and pass it as the `state` option. */
  get state(): string {
    return formatState(this.#state);
  }

  /** The latest verified checkpoint, or null before the first update. */
  get checkpoint(): SignedCheckpoint | null {
    return this.#state.checkpoint;
  }

  /** The voters whose signatures are currently accepted. */
  get trust(): Trust {
    return this.#state.trust;
  }

  /**
   * Verifies that a majority of the voters certified a block. `text` is an orderer's reply to
   * `proof <number>`.
   */
  async verifyBlock(number: number, text: string): Promise<CertifiedBlock> {
    try {
      const proof = orThrow(parseProof(this.#crypto, text));
      const { hash } = blockIn(this.#crypto, proof);
      if (proof.number !== number || !isInTree(this.#crypto, proof, hash)) {
        throw invalidReply(`the proof is not for block ${number}`);
      }
      const { trust } = await this.#certify(proof.checkpoint);
      return { hash, proof, trust };
    } catch (error) {
      throw this.#unverified(error);
    }
  }

  /**
   * Returns true if the latest verified checkpoint contains this block. No new signatures are
   * needed, so a single orderer that has the blocks can serve the request.
   */
  async covers(number: number, hash: Hash): Promise<boolean> {
    const { checkpoint } = this.#state;
    if (checkpoint === null || number >= checkpoint.size) return false;
    return this.#tree.covers(checkpoint, number, hash).catch((error) => {
      throw this.#unverified(error);
    });
  }

  /** The voters that signed the most recently verified checkpoint. */
  get certifiedTrust(): Trust {
    return this.#certifiedTrust ?? this.#state.trust;
  }

  /** Reads the tree from the same servers. Verify the results against `checkpoint`. */
  get tree(): TreeSource {
    return this.#tree;
  }

  /**
   * Fetches and verifies the newest checkpoint. Overlapping calls run one after another, because
   * each checkpoint must be compared with the result of the previous call.
   *
   * Rejects with `FORKED` (a `ForkError`) if a majority signed two histories, with `STALE` if no
   * majority has signed within `maxAgeMs`, and with `PIN_NEEDED` if the voters changed without a
   * handover, as after `cairn recover`.
   */
  async update(options: UpdateOptions = {}): Promise<CertifiedHead> {
    rejectConditions('update', options, UPDATE_OPTIONS);
    const { maxAgeMs = CHECKPOINT_AGE_MS_MAX } = options;
    const attempt = () =>
      this.#attempt(maxAgeMs).catch((error) => {
        throw this.#unverified(error);
      });
    const update = this.#updates.then(() => fromSeveral(attempt, CHECKPOINT_RETRIES));
    this.#updates = update.catch(() => {});
    return await update;
  }

  async #attempt(maxAgeMs: number): Promise<CertifiedHead> {
    const before = this.#state;
    const checkpoint = this.#supplied;
    if (checkpoint === null) return await this.#follow(maxAgeMs);
    // The voters of a checkpoint that the application supplied must still descend from the genesis block.
    const { trust } = await readConfigHistory(this.#tree, this.#genesis, checkpoint);
    this.#state = { trust, checkpoint };
    try {
      const head = await this.#follow(maxAgeMs);
      this.#supplied = null;
      return head;
    } catch (error) {
      this.#state = before;
      throw error;
    }
  }

  async #follow(maxAgeMs: number): Promise<CertifiedHead> {
    const known = this.#latestCheckpoint();
    const { checkpoint, consistency } = await this.#tree.update(known.size);
    if (checkpoint.size < known.size) return await this.#rejectSmaller(checkpoint, known);
    const certified = await this.#certify(checkpoint);
    const cosigners = [...this.#state.trust.cosigners, ...certified.trust.cosigners];
    await this.#requireSameHistory(known, checkpoint, consistency, cosigners);
    const trust =
      checkpoint.size === known.size && certified.trust === this.#state.trust
        ? certified.trust
        : await this.#fetchTrustAt(certified.trust, checkpoint);
    const head = this.#headOf(checkpoint, certified);
    this.#state = { trust, checkpoint };
    const ageMs = this.#now() - head.signedAtMs;
    if (ageMs <= maxAgeMs) return head;
    throw this.#error('STALE', `no majority has signed for ${Math.round(ageMs / 1000)} seconds`);
  }

  /**
   * Rejects a checkpoint that covers fewer blocks than the latest verified checkpoint: with
   * `FORKED` if the two contradict each other, and otherwise with `STALE`.
   */
  async #rejectSmaller(checkpoint: SignedCheckpoint, known: SignedCheckpoint): Promise<never> {
    const { trust } = this.#state;
    const cosignatures = certifiersOf(this.#crypto, trust, checkpoint);
    if (!(cosignatures instanceof LedgerError)) {
      await this.#requireSameHistory(checkpoint, known, null, trust.cosigners);
    }
    const why = `the newest checkpoint has ${checkpoint.size} blocks, fewer than the last one`;
    throw this.#error('STALE', why);
  }

  /**
   * Returns the latest verified checkpoint. Before the first update, it covers only the genesis
   * block.
   */
  #latestCheckpoint(): SignedCheckpoint {
    const { checkpoint, trust } = this.#state;
    if (checkpoint !== null) return checkpoint;
    const root = blockLeaf(this.#crypto, this.#genesis.channelId);
    const first = { origin: trust.origin, size: 1, root };
    return { ...first, text: checkpointText(first), signatures: [] };
  }

  /**
   * Follows the orderers' handovers from the current state to the voters that signed the
   * checkpoint.
   */
  async #certify(checkpoint: SignedCheckpoint): Promise<Certified> {
    const { trust: before } = this.#state;
    const note = formatNote(checkpoint);
    const known = this.#verifiedNotes.get(note);
    if (known?.before === before) {
      this.#certifiedTrust = known.trust;
      return known;
    }
    const { found, last } = await this.#tree.certify(this.#state, checkpoint, this.#signatures);
    if (!(found instanceof LedgerError)) {
      if (this.#verifiedNotes.size >= VERIFIED_NOTES_MAX) this.#verifiedNotes.clear();
      this.#verifiedNotes.set(note, { ...found, before });
      this.#certifiedTrust = found.trust;
      return found;
    }
    // Too few signatures do not prove that the voters changed, because one orderer might have
    // signed alone. Only signatures from unknown keys indicate a change.
    const isByOthers =
      found.code === 'TOO_FEW_SIGNATURES' && isSignedByOthers(this.#crypto, last, checkpoint);
    if (found.code !== 'OTHER_HISTORY' && !isByOthers) throw found;
    const how =
      'Its voters changed without a handover, as after `cairn recover`. Ask an administrator for the ' +
      'file that `cairn channel info -c CHANNEL --state` writes, and pass it with `--state FILE`, or as the `state` option of the library.';
    throw this.#error('PIN_NEEDED', `${how} (${found.message})`);
  }

  /**
   * Checks that `second` extends `first`, using `proof` if one came with the checkpoint. Rejects
   * with `FORKED` if `second` extends a different history, and with a `LedgerError` if the proof is
   * invalid.
   */
  async #requireSameHistory(
    first: SignedCheckpoint,
    second: SignedCheckpoint,
    proof: readonly Hash[] | null,
    cosigners: readonly Cosigner[],
  ): Promise<void> {
    const crypto = this.#crypto;
    const { size: oldSize, root: oldRoot } = first;
    const claim = proof && { oldSize, newSize: second.size, newRoot: second.root, proof };
    if (claim && verifyConsistency(crypto, { ...claim, oldRoot })) return;
    const shown = claim && oldRootIn(crypto, claim);
    const other = shown
      ? { root: shown, proof: claim.proof }
      : await this.#tree.beginning(oldSize, second);
    if (other === null) throw invalidReply('no proof leads from the old checkpoint to the new one');
    if (equalBytes(other.root, first.root)) return;
    const { checkpoint, trust } = this.#state;
    if (checkpoint !== null && isSignedState(crypto, trust, checkpoint) !== true) {
      throw unsignedStateConflict(trust, checkpoint);
    }
    const evidence = { otherRoot: asHash(other.root), consistency: other.proof };
    throw new TwoHistoriesError(crypto, { cosigners, first, second, ...evidence });
  }

  /**
   * Returns the configuration in force at a checkpoint, as given by the header of its last block.
   */
  async #fetchTrustAt(trust: Trust, checkpoint: Checkpoint): Promise<Trust> {
    const crypto = this.#crypto;
    const index = checkpoint.size - 1;
    const last = await this.#tree.proof(index);
    const { header, hash } = blockIn(crypto, last);
    const claim = { index, treeSize: last.checkpoint.size, proof: last.inclusion };
    const root = rootEndingWith(crypto, { ...claim, leaf: blockLeaf(crypto, hash) });
    if (header.number !== index || !equalBytes(root, checkpoint.root)) throw notCovered(index);
    const { configNumber } = header;
    if (configNumber === trust.number) return trust;
    const block = orThrow(configBlockIn(crypto, await this.#tree.proof(configNumber)));
    if (await this.#tree.covers(checkpoint, configNumber, block.hash)) {
      return orThrow(trustAfter(crypto, trust, block));
    }
    throw notCovered(configNumber);
  }

  #headOf({ size, root }: Checkpoint, certified: Certified): CertifiedHead {
    const { cosignatures, trust } = certified;
    const signedAtMs = majoritySignedAtMs(certified);
    // The checkpoint of the trusted state is accepted without signatures, but only signatures can
    // show that a checkpoint is recent.
    if (signedAtMs === undefined)
      throw this.#error('STALE', 'no majority has signed this height again');
    return {
      channel: trust.config.channel,
      channelId: toHex(trust.channelId),
      height: size,
      root: toHex(root),
      signedAtMs,
      voters: cosignatures.map(({ name, timeS }) => ({ name, timestampMs: timeS * 1000 })),
    };
  }

  #unverified(error: unknown): unknown {
    const { channel } = this.#genesis.config;
    return unverified(`${channel}: a reply failed verification`, error, channel);
  }

  #error(code: ErrorCode, why: string): CairnError {
    const { channel } = this.#genesis.config;
    return cairnError(code, { channel, message: `${channel}: ${why}` });
  }
}

shareClass(LightClient, 'LightClient');

/** Returns true if the checkpoint carries cosignatures from orderer keys that are not trusted. */
function isSignedByOthers(crypto: Crypto, trust: Trust, { signatures }: SignedCheckpoint): boolean {
  const type = signatureTypes.cosignature;
  const known = trust.cosigners.map(({ name, verifier: { publicKey } }) =>
    toHex(keyIdOf(crypto, { name, type, publicKey })),
  );
  return signatures.some(
    ({ name, keyId }) => isCosignerName(name) && !known.includes(toHex(keyId)),
  );
}

function isNewer(given: SignedCheckpoint, { checkpoint }: Root): boolean {
  return checkpoint === null || given.origin !== checkpoint.origin || given.size > checkpoint.size;
}

const invalidReply = (why: string): LedgerError => new LedgerError('BAD_CHECKPOINT', why);

const notCovered = (number: number): LedgerError =>
  invalidReply(`block ${number} is not the one that the checkpoint covers`);
