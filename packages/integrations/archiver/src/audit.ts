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
  type Recovery,
  type Root,
  recoveryIn,
  type SignedCheckpoint,
  TILE_WIDTH,
  type TileFile,
  TileWriter,
  tilePath,
  tileWidthAt,
  toHex,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { verificationFailed } from '@cairn/toolkit';
import { BlockFileReader, type Lookahead } from './block-files.ts';
import { ChainVerifier, type FileValidity } from './chain-verifier.ts';
import { checkHandover, parseHandover } from './handover.ts';
import {
  type ArchiveSource,
  fetchFromArchive,
  parseCheckpointFile,
  readSmallFile,
} from './source.ts';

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
  /** Omitted if the channel was never recovered. */
  readonly recoveries?: readonly Recovery[];
  readonly faults: readonly ArchiveFault[];
}

export interface AuditOptions {
  readonly source: ArchiveSource;
  /** The content of the checkpoint file. Blocks that are archived later are not audited. */
  readonly checkpointFile: Uint8Array;
  readonly genesis: GivenGenesis;
  /** A trusted state, as printed by `cairn channel info --state`. */
  readonly state: string | undefined;
  /** Whether to require every block of the archive's checkpoint, of `state` and of `proved`. */
  readonly complete?: boolean;
  /** The checkpoint of a verified proof, whose history the archive must share. */
  readonly proved?: Checkpoint | undefined;
  /**
   * Receives each block once it is known to be valid and certified, with the chain state after it.
   * A reader must see no gaps, so with this option the audit ends at the first missing or damaged
   * file. An archive that is shorter than `state` is read to its end, but has a fault.
   */
  readonly read?: (block: Block, state: ChainState) => Promise<void>;
  readonly signal: AbortSignal;
  /** By default, signatures are verified on the caller's thread. */
  readonly lookahead?: Lookahead;
  readonly progress?: (done: number, total: number) => void;
}

export async function auditArchive(options: AuditOptions): Promise<ArchiveAudit> {
  const { genesis, state, complete, proved, signal } = options;
  const first = trustFromGenesis(crypto, genesis.bytes);
  const root = state === undefined ? null : parseState(crypto, first, state);
  const checkpoint = await certifiedCheckpoint(options, root ?? { trust: first, checkpoint: null });
  const files = new FilesAudit(options, checkpoint);
  if (root?.checkpoint) await files.requireExtends(root.checkpoint, 'the trusted state');
  if (proved) await files.requireExtends(proved, 'the proof');
  try {
    while (files.size < checkpoint.size && !files.isStopped) {
      signal.throwIfAborted();
      await files.next();
    }
  } finally {
    await files.close();
  }
  if (!files.isStopped) await files.end();
  const { channel, channelId } = genesis;
  const { verified, faults, last, recoveries } = files;
  const trusted = root?.checkpoint?.size ?? 0;
  const certified = checkpoint.size;
  const behind = trusted > certified && { trusted };
  const end = complete && faults.length === 0 && last && { completeTo: summarizeBlock(last) };
  const recovered = recoveries.length > 0 && { recoveries };
  return { channel, channelId, certified, verified, ...behind, ...end, ...recovered, faults };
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
async function certifiedCheckpoint(
  { source, checkpointFile }: AuditOptions,
  root: Root,
): Promise<SignedCheckpoint> {
  const { channel } = root.trust.config;
  const name = source.nameOf('checkpoint');
  const checkpoint = parseCheckpointFile(checkpointFile);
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
      ? ` If the channel was recovered, pass --state with a trusted state, which its operator gets from "cairn channel info -c ${channel} --state".`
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
  readonly recoveries: Recovery[] = [];
  size = 0;
  verified = 0;
  /** The latest valid block. */
  last: Block | null = null;
  readonly #options: AuditOptions;
  readonly #source: ArchiveSource;
  readonly #tree: TreeSource;
  readonly #checkpoint: Checkpoint;
  readonly #reader: BlockFileReader;
  readonly #chain: ChainVerifier;
  /** Null once some block hashes cannot be found in any file. */
  #tiles: TileWriter | null = new TileWriter();
  /**
   * For each config block since the last membership change, the number of the block that follows
   * it.
   */
  readonly #requiredFiles: number[] = [1];
  readonly #changes: MembershipChange[] = [];
  /** The number of blocks that must be present, even if they do not fill a file. */
  #requiredSize: number;
  #isDamaged = false;

  constructor(options: AuditOptions, checkpoint: Checkpoint) {
    const { source, genesis, lookahead } = options;
    this.#options = options;
    this.#source = source;
    this.#tree = new TreeSource(crypto, fetchFromArchive(source));
    this.#checkpoint = checkpoint;
    this.#requiredSize = options.complete ? checkpoint.size : 0;
    this.#reader = new BlockFileReader(source, checkpoint.size, lookahead);
    this.#chain = new ChainVerifier(fromHex(genesis.channelId), null, lookahead?.crypto);
  }

  close(): Promise<void> {
    return this.#reader.close();
  }

  get isStopped(): boolean {
    return this.#options.read !== undefined && this.#isDamaged;
  }

  /**
   * Checks that the archive starts with the blocks of a checkpoint that the auditor has. An archive
   * that is older cannot be compared, which is a fault only if it must be complete or is read.
   */
  async requireExtends(known: Checkpoint, label: string): Promise<void> {
    const { complete, read } = this.#options;
    const { size, origin } = this.#checkpoint;
    const name = this.#source.nameOf('checkpoint');
    const isRequired = complete || read !== undefined;
    if (isRequired) this.#requiredSize = Math.max(this.#requiredSize, known.size);
    const isSameHistory = known.origin === origin;
    const cause = isSameHistory
      ? ''
      : ` The channel was recovered between the two. Either the archive is from before the recovery, or the recovery lost blocks that ${label} covers. Keep both, and ask the operator.`;
    if (known.size > size) {
      const fault = `it ends at block ${size - 1}, but ${label} shows that the channel reached block ${known.size - 1}`;
      if (!isRequired) return;
      if (!isSameHistory) throw verificationFailed(`${name}: ${fault}.${cause}`);
      // The blocks are still certified, and a recovered channel cannot be read without a state.
      this.faults.push({ file: name, message: fault });
      return;
    }
    const prefix = await this.#tree.beginning(known.size, this.#checkpoint).catch(nullIfDamaged);
    if (prefix === null) {
      const fault = `the tiles that link it to ${label} are missing or damaged`;
      if (isRequired) this.#report('checkpoint', fault);
    } else if (!equalBytes(prefix.root, known.root)) {
      throw verificationFailed(`${name} covers different blocks than ${label}.${cause}`);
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
    const { read, progress } = this.#options;
    const before = this.verified;
    const onBlock = async (block: Block, state: ChainState | null): Promise<void> => {
      this.verified++;
      this.last = block;
      progress?.(this.verified, this.#checkpoint.size);
      const recovery = block.header.kind === 'config' ? recoveryIn(block.bytes) : null;
      if (recovery !== null) this.recoveries.push(recovery);
      if (state === null) return;
      this.#recordConfig(state);
      await read?.(block, state);
    };
    let result: FileValidity = { kind: 'missing' };
    let path = blockFilePath(file);
    for await (const version of this.#versionsOf(file)) {
      const batches = this.#reader.read(version);
      result = await this.#chain.verify(batches, version, certified, onBlock, file.width);
      if (result.kind === 'missing') continue;
      path = blockFilePath(version);
      break;
    }
    for (const change of this.#changes.splice(0)) await this.#verifyHandovers(change);
    if (result.kind === 'whole') return result.hashes;
    this.verified = before;
    // The newest blocks may be missing: they are archived once their file is complete.
    const isOptional = file.width < TILE_WIDTH && this.size >= this.#requiredSize;
    if (result.kind === 'missing' && isOptional) return null;
    const fault = result.kind === 'missing' ? this.#source.whyMissing(path) : result.message;
    this.#report(path, fault);
    const last = file.index * TILE_WIDTH + file.width - 1;
    this.#chain.skipTo(last, certified?.at(-1) ?? null);
    return null;
  }

  /**
   * Yields a file, and then the wider files that may have replaced it during the audit. An archiver
   * removes a partial file only after writing the next checkpoint. That checkpoint only supplies a
   * file name here, so it need not be verified.
   */
  async *#versionsOf({ index, width: first }: BlockFile): AsyncGenerator<BlockFile> {
    for (let width = first; width < TILE_WIDTH;) {
      yield { index, width };
      const latest = parseCheckpointFile(await readSmallFile(this.#source, 'checkpoint'));
      const latestWidth = latest instanceof LedgerError ? 0 : latest.size - index * TILE_WIDTH;
      if (latestWidth <= width) break;
      width = latestWidth;
    }
    yield { index, width: TILE_WIDTH };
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
    this.#isDamaged = true;
    this.faults.push({ file: this.#source.nameOf(path), message });
  }
}
