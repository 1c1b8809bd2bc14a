/**
 * Verifies a whole chain from archive files alone, for `cairn verify --archive` and `cairn follow
 * --archive`. The only trusted input is the genesis block or a newer trusted state.
 *
 * Each block file is read once, and all tiles are recomputed from the block hashes. The audit can
 * therefore name every missing or damaged file, even if there are several.
 */
import { parseState, TreeSource, trustFromGenesis } from '@cairn/client/internal';
import {
  type Block,
  type BlockFile,
  blockFilePath,
  type ChainState,
  type Checkpoint,
  equalBytes,
  fromHex,
  LedgerError,
  leavingVoters,
  type Node,
  parseCheckpoint,
  type Root,
  type SignedCheckpoint,
  TILE_WIDTH,
  type TileFile,
  TileWriter,
  tilePath,
  tileWidthAt,
  toHex,
  utf8Decode,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { notFound, verificationFailed } from '@cairn/toolkit';
import { cairnError } from '@cairn/transport';
import { ChainVerifier } from './chain-verifier.ts';
import { checkHandover, parseHandover } from './handover.ts';
import { type ArchiveSource, fetchFromArchive, MISSING_REASON, readSmallFile } from './source.ts';

export interface GivenGenesis {
  readonly bytes: Uint8Array;
  readonly channel: string;
  readonly channelId: string;
}

export interface ArchiveFault {
  readonly file: string;
  readonly message: string;
}

export interface ArchiveAudit {
  readonly channel: string;
  readonly channelId: string;
  /** The number of blocks that the checkpoint covers. */
  readonly certified: number;
  /** The number of blocks that were read and found valid. */
  readonly verified: number;
  /** The number of blocks in the trusted state. Present only if the archive is older. */
  readonly trusted?: number;
  /** The last block. Present only if completeness was required, and there are no faults. */
  readonly completeTo?: {
    readonly number: number;
    readonly hash: string;
    readonly timestamp: string;
  };
  readonly faults: readonly ArchiveFault[];
}

export interface AuditOptions {
  readonly source: ArchiveSource;
  readonly genesis: GivenGenesis;
  /** A trusted state, as printed by `cairn channel info --state`. */
  readonly state: string | undefined;
  /** Whether to require every block of the archive's checkpoint, of `state` and of `proved`. */
  readonly complete?: boolean;
  /** The checkpoint of a verified proof, whose history the archive must share. */
  readonly proved?: Checkpoint | undefined;
  /**
   * Receives each block once it is known to be valid and certified, with the chain state after it.
   * A reader must see no gaps, so with this option the audit ends at the first fault.
   */
  readonly read?: (block: Block, state: ChainState) => Promise<void>;
  readonly signal: AbortSignal;
  readonly progress?: (done: number, total: number) => void;
}

export async function auditArchive(options: AuditOptions): Promise<ArchiveAudit> {
  const { source, genesis, state, complete, proved, signal } = options;
  const first = trustFromGenesis(crypto, genesis.bytes);
  const root = state === undefined ? null : parseState(crypto, first, state);
  const checkpoint = await certifiedCheckpoint(source, root ?? { trust: first, checkpoint: null });
  const files = new FilesAudit(options, checkpoint);
  if (root?.checkpoint) await files.requireExtends(root.checkpoint, 'the trusted state');
  if (proved) await files.requireExtends(proved, 'the proof');
  while (files.size < checkpoint.size && !files.isStopped) {
    signal.throwIfAborted();
    await files.next();
  }
  if (!files.isStopped) await files.end();
  const { channel, channelId } = genesis;
  const { verified, faults, last } = files;
  const trusted = root?.checkpoint?.size ?? 0;
  const certified = checkpoint.size;
  const behind = trusted > certified && { trusted };
  const end = complete && faults.length === 0 && last && { completeTo: summarizeBlock(last) };
  return { channel, channelId, certified, verified, ...behind, ...end, faults };
}

const summarizeBlock = ({ header, hash }: Block) => ({
  number: header.number,
  hash: toHex(hash),
  timestamp: new Date(header.timestampMs).toISOString(),
});

/**
 * Returns the archived checkpoint, after using the archived proofs of voter changes (handovers) to
 * verify that its signers are the channel's voters.
 */
async function certifiedCheckpoint(source: ArchiveSource, root: Root): Promise<SignedCheckpoint> {
  const { channel } = root.trust.config;
  const name = source.nameOf('checkpoint');
  const note = await readSmallFile(source, 'checkpoint');
  if (note === null) {
    const why = source.whyMissing('checkpoint');
    if (why !== MISSING_REASON) throw cairnError('BAD_REPLY', { message: `${name}: ${why}.` });
    throw notFound(
      `${name} is missing. Channel ${channel} has not been archived at this location.`,
    );
  }
  const checkpoint = parseCheckpoint(utf8Decode(note) ?? '');
  if (checkpoint instanceof LedgerError) {
    throw verificationFailed(`${name} is damaged: ${checkpoint.message}.`);
  }
  let requiredFiles = '';
  const fetch = fetchFromArchive(source);
  const tree = new TreeSource(crypto, (request) => {
    requiredFiles = request;
    return fetch(request);
  });
  const { found } = await tree.certify(root, checkpoint);
  if (!(found instanceof LedgerError)) return checkpoint;
  const handover =
    requiredFiles === '' ? '' : ` ${source.nameOf(requiredFiles.replace(' ', '/'))} was read last.`;
  const help =
    found.code === 'OTHER_HISTORY' || found.code === 'TOO_FEW_SIGNATURES'
      ? ` If the channel was recovered, pass --state with the output of "cairn channel info -c ${channel} --state".`
      : '';
  throw verificationFailed(`${name} failed verification: ${found.message}.${handover}${help}`);
}

function nullIfDamaged(error: unknown): null {
  if (error instanceof LedgerError) return null;
  throw error;
}

/**
 * A config block that changes the voters. `requiredFiles` lists each N for which the file
 * `handover/N` must hold the proof of this block.
 */
interface MembershipChange {
  readonly number: number;
  readonly hash: Uint8Array;
  readonly before: readonly Node[];
  readonly requiredFiles: readonly number[];
}

class FilesAudit {
  readonly faults: ArchiveFault[] = [];
  size = 0;
  verified = 0;
  /** The latest valid block. */
  last: Block | null = null;
  readonly #options: AuditOptions;
  readonly #source: ArchiveSource;
  readonly #tree: TreeSource;
  readonly #checkpoint: Checkpoint;
  readonly #chain: ChainVerifier;
  /** Null once some block hashes cannot be found in any file. */
  #tiles: TileWriter | null = new TileWriter();
  /**
   * For each config block since the last membership change, the number of the block that follows
   * it.
   */
  readonly #requiredFiles: number[] = [1];
  readonly #changes: MembershipChange[] = [];

  constructor(options: AuditOptions, checkpoint: Checkpoint) {
    const { source, genesis } = options;
    this.#options = options;
    this.#source = source;
    this.#tree = new TreeSource(crypto, fetchFromArchive(source));
    this.#checkpoint = checkpoint;
    this.#chain = new ChainVerifier(fromHex(genesis.channelId), null);
  }

  get isStopped(): boolean {
    return this.#options.read !== undefined && this.faults.length > 0;
  }

  /**
   * Checks that the archive starts with the blocks of a checkpoint that the auditor has. An archive
   * that is older cannot be compared, which is a fault only if it must be complete.
   */
  async requireExtends(known: Checkpoint, label: string): Promise<void> {
    const { complete, read } = this.#options;
    const { size } = this.#checkpoint;
    if (known.size > size) {
      const fault = `it ends at block ${size - 1}, but ${label} shows that the channel reached block ${known.size - 1}`;
      if (complete) this.#report('checkpoint', fault);
      return;
    }
    const prefix = await this.#tree.beginning(known.size, this.#checkpoint).catch(nullIfDamaged);
    if (prefix === null) {
      const fault = `the tiles that link it to ${label} are missing or damaged`;
      if (complete || read) this.#report('checkpoint', fault);
    } else if (!equalBytes(prefix.root, known.root)) {
      const name = this.#source.nameOf('checkpoint');
      throw verificationFailed(`${name} covers different blocks than ${label}.`);
    }
  }

  /** Verifies the next block file and the tiles that it completes. */
  async next(): Promise<void> {
    const index = this.size / TILE_WIDTH;
    const { size } = this.#checkpoint;
    const width = tileWidthAt(size, { level: 'entries', index });
    const certified = await this.#tree.blockHashes(this.#checkpoint, index).catch(nullIfDamaged);
    // Without these hashes, only the root at the end shows that the blocks are certified, which is
    // too late for a reader.
    if (certified === null && this.#options.read) {
      const fault = 'the tiles that link it to the checkpoint are missing or damaged';
      return this.#report(blockFilePath({ index, width }), fault);
    }
    const hashes = (await this.#blocks({ index, width }, certified)) ?? certified;
    this.size += width;
    if (hashes === null) this.#tiles = null;
    for (const hash of hashes ?? []) {
      for (const tile of this.#tiles?.append(crypto, hash) ?? []) await this.#compare(tile);
    }
  }

  /** Returns the block hashes, or null unless all blocks in the file are valid. */
  async #blocks(
    file: BlockFile,
    certified: readonly Uint8Array[] | null,
  ): Promise<readonly Uint8Array[] | null> {
    const { complete, read, progress } = this.#options;
    const before = this.verified;
    const result = await this.#chain.verify(this.#source, file, certified, async (block, state) => {
      this.verified++;
      this.last = block;
      progress?.(this.verified, this.#checkpoint.size);
      if (state === null) return;
      this.#recordConfig(state);
      await read?.(block, state);
    });
    for (const change of this.#changes.splice(0)) await this.#verifyHandovers(change);
    if (result.kind === 'whole') return result.hashes;
    this.verified = before;
    // The newest blocks may be missing: they are archived once their file is complete.
    if (result.kind === 'missing' && file.width < TILE_WIDTH && !complete) return null;
    const path = blockFilePath(file);
    const fault = result.kind === 'missing' ? this.#source.whyMissing(path) : result.message;
    this.#report(path, fault);
    const last = file.index * TILE_WIDTH + file.width - 1;
    this.#chain.skipTo(last, certified?.at(-1) ?? null);
    return null;
  }

  #recordConfig({ number, hash, config }: ChainState): void {
    if (number === 0 || config.number !== number) return;
    const before = leavingVoters(config.config);
    if (before.length > 0)
      this.#changes.push({ number, hash, before, requiredFiles: this.#requiredFiles.splice(0) });
    this.#requiredFiles.push(number + 1);
  }

  /**
   * Verifies the handovers of a membership change. A missing handover is not an error in itself,
   * because an administrator may have forced the change.
   */
  async #verifyHandovers({ number, hash, before, requiredFiles }: MembershipChange): Promise<void> {
    for (const from of requiredFiles) {
      const path = `handover/${from}`;
      const text = await readSmallFile(this.#source, path);
      const proof = text && parseHandover(text);
      if (proof === null || (!(proof instanceof LedgerError) && proof.number > number)) continue;
      const fault = checkHandover(proof, hash, before);
      if (fault !== null) this.#report(path, fault);
    }
  }

  async #compare({ tile, bytes }: TileFile): Promise<void> {
    const path = tilePath(tile);
    const found = await fetchFromArchive(this.#source)(path);
    if (found === null) this.#report(path, this.#source.whyMissing(path));
    else if (!equalBytes(found, bytes)) this.#report(path, 'its hashes do not match the blocks');
  }

  async end(): Promise<void> {
    const tiles = this.#tiles;
    if (tiles === null) return;
    for (const tile of tiles.rest()) await this.#compare(tile);
    if (equalBytes(tiles.root(crypto), this.#checkpoint.root)) return;
    this.#report('checkpoint', 'it does not match the archived blocks');
  }

  #report(path: string, message: string): void {
    this.faults.push({ file: this.#source.nameOf(path), message });
  }
}
