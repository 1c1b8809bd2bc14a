/**
 * Derives a channel's damaged Raft state from its blocks and its remaining records.
 *
 * The vote and the current term cannot be derived, so the result must be written together with a
 * new identity. Invariants:
 *
 * I1  The rebuilt log includes every block on the disk. A shorter log would overwrite the rest.
 * I2  The commit index covers only blocks that another record proves to be committed.
 * I3  A block that has lost its checksum is used only if it verifies as part of the chain.
 * I4  If the records contradict each other, nothing is rebuilt.
 */
import {
  type Block,
  type ChainState,
  type ConfigAt,
  type Crypto,
  configAfter,
  configOf,
  decodeBlock,
  type Hash,
  orThrow,
  resumeChain,
  verifyNext,
} from '@cairn/ledger';
import type { Index, MemberId, Term, TermRun } from '@cairn/raft';
import { deriveLogRecord, indexOfNumber, numberOfIndex } from '../channel/block-log-index.ts';
import { NO_WRITES, StoredChannel } from '../channel/channel-store.ts';
import { putConfigBlock, putState, putsForBlock } from '../channel/operations.ts';
import { NO_LEGACY_INDEX } from '../compat/id-table.ts';
import type { Disk, DiskOperation } from '../disk.ts';
import { damagedRecord, StoreError } from '../errors.ts';
import { numberedKey, singletonKey, TABLES, tableRange } from '../format/keys.ts';
import {
  hasRecords,
  lastIntactNumber,
  readChannelState,
  removalsOf,
  requireBlock,
  requireLogRecord,
  requireNumberRecord,
} from '../format/reading.ts';
import { CODECS, put, readIntact } from '../format/records.ts';
import { SCRUB_START } from '../format/scrub-position.ts';
import { manifestKey } from '../id-index/manifest.ts';
import type { CatalogEntry, ChannelState } from '../types.ts';
import { unverifiedMarkOperation } from './unverified.ts';
import { attempt } from './verify.ts';

/** Returns the writes that rebuild the state, or null if it is intact or cannot be derived. */
export function rebuiltState(disk: Disk, catalogEntry: CatalogEntry, crypto: Crypto) {
  if (!(attempt(() => checkState(disk, catalogEntry)) instanceof StoreError)) return null;
  const operations = attempt(() => derive(disk, catalogEntry, crypto));
  return operations instanceof StoreError ? null : operations;
}

/** Reads the derivable records that a channel needs to start. */
function checkState(disk: Disk, catalogEntry: CatalogEntry): void {
  const { hard, last, newestNumber } = readChannelState(disk, catalogEntry);
  for (let index = hard.commit; index < last; index++) requireLogRecord(disk, catalogEntry, index);
  requireNumberRecord(disk, catalogEntry, newestNumber);
}

function derive(disk: Disk, catalogEntry: CatalogEntry, crypto: Crypto): DiskOperation[] {
  const { slot } = catalogEntry;
  const termsKey = singletonKey(slot, TABLES.terms);
  const old = readIntact(disk, singletonKey(slot, TABLES.state), CODECS.state);
  const logged = lastIntactNumber(disk, slot, TABLES.log) as Index;
  const terms = readIntact(disk, termsKey, CODECS.terms) ?? termsInLog(disk, catalogEntry, logged);
  const blocks = new StoredBlocks(disk, catalogEntry, crypto);
  const newestNumber = blocks.lastFrom(Math.max(0, numberOfIndex(terms, logged)));
  const last = Math.max(indexOfNumber(terms, newestNumber), terms.at(-1)!.first) as Index;
  const configNumbers = blocks.configNumbersUpTo(newestNumber);
  const positionOf = (number: number) => ({ number, index: indexOfNumber(terms, number) });
  const configBlocks = configNumbers.map(positionOf);
  const log = { terms, first: 2 as Index, last, newestNumber, configBlocks };
  const term = Math.max(old?.hard.term ?? 0, terms.at(-1)!.term) as Term;
  const legacyIndex = old?.legacyIndex ?? NO_LEGACY_INDEX;
  const stateAt = (commit: Index): ChannelState => {
    return { ...log, legacyIndex, hard: { term, vote: 0 as MemberId, commit } };
  };
  const proven = provenCommitted(
    new StoredChannel(disk, catalogEntry, stateAt(1 as Index), NO_WRITES),
  );
  const commit = Math.max(old?.hard.commit ?? 0, positionOf(proven).index) as Index;
  const isConsistent =
    Math.max(commit, logged, old?.last ?? 0) <= last &&
    numberOfIndex(terms, last) === newestNumber &&
    (newestNumber === 0 ||
      deriveLogRecord(log, positionOf(newestNumber).index).term ===
        blocks.at(newestNumber).header.term);
  if (!isConsistent) throw damagedRecord(catalogEntry, 'state', null, 'contradiction');
  const operations: DiskOperation[] = [
    ...blocks.lostChecksums(configNumbers, newestNumber, terms),
    ...removalsOf(disk, tableRange(slot, TABLES.configBlock)),
    ...configBlocks.map(({ number, index }) => putConfigBlock(slot, number, index)),
    put(termsKey, CODECS.terms, terms),
    putState(slot, stateAt(commit)),
    unverifiedMarkOperation(slot, SCRUB_START),
  ];
  for (let index = commit; index <= last; index++) {
    operations.push(
      put(numberedKey(slot, TABLES.log, index), CODECS.log, deriveLogRecord(log, index)),
    );
  }
  // Only the lost state record held the extent of the legacy id table, and lookups would miss ids
  // without that extent. An invalid manifest is therefore written, which forces a rebuild of the
  // index.
  if (old === null && hasRecords(disk, tableRange(slot, TABLES.legacyIndex))) {
    operations.push({ type: 'put', key: manifestKey(slot), value: Uint8Array.of(0) });
  }
  return operations;
}

/** Needs every log record, so this fails for a pruned channel. */
function termsInLog(disk: Disk, catalogEntry: CatalogEntry, last: Index): TermRun[] {
  const terms: TermRun[] = [];
  for (let first = 1 as Index; first <= Math.max(1, last); first++) {
    const { term } = requireLogRecord(disk, catalogEntry, first);
    if (term !== terms.at(-1)?.term) terms.push({ first, term });
  }
  return terms;
}

/** Only committed blocks are indexed, pruned, or covered by a subtree root or a handover. */
const provenCommitted = ({ index, kept, tree }: StoredChannel): number =>
  Math.max(index.manifest.mark, kept, tree.covered - 1, tree.handovers().at(-1) ?? 0);

/** The blocks of a channel. The latest ones may have lost their checksums with the state's page. */
class StoredBlocks {
  readonly #disk: Disk;
  readonly #catalogEntry: CatalogEntry;
  readonly #crypto: Crypto;
  /** The last block that has a checksum. */
  readonly #checked: number;

  constructor(disk: Disk, catalogEntry: CatalogEntry, crypto: Crypto) {
    this.#disk = disk;
    this.#catalogEntry = catalogEntry;
    this.#crypto = crypto;
    this.#checked = lastIntactNumber(disk, catalogEntry.slot, TABLES.number);
  }

  #unchecked(number: number): Uint8Array | undefined {
    return this.#disk.get(numberedKey(this.#catalogEntry.slot, TABLES.block, number));
  }

  lastFrom(known: number): number {
    let number = Math.max(known, this.#checked);
    while (this.#unchecked(number + 1) !== undefined) number += 1;
    return number;
  }

  at(number: number): Block {
    const unchecked = number > this.#checked ? this.#unchecked(number) : undefined;
    return orThrow(
      decodeBlock(this.#crypto, unchecked ?? requireBlock(this.#disk, this.#catalogEntry, number)),
    );
  }

  /** Follows the headers backward. A config block and its predecessor are never pruned. */
  configNumbersUpTo(newest: number): number[] {
    const numbers: number[] = [];
    for (let number = newest; number >= 0; number = numbers[0]! - 1) {
      numbers.unshift(Math.min(number, this.at(number).header.configNumber));
    }
    return numbers;
  }

  /** Verifies the blocks that have no checksum, and returns the writes that add it. */
  lostChecksums(configNumbers: readonly number[], newest: number, terms: readonly TermRun[]) {
    const operations: DiskOperation[] = [];
    let config: ConfigAt | null = null;
    for (const number of configNumbers.filter((each) => each <= this.#checked)) {
      const block = this.at(number);
      config = configAfter(config, block, orThrow(configOf(block)));
    }
    const channelId = this.#catalogEntry.channelId as Hash;
    let state: ChainState | null = config && resumeChain(channelId, this.at(this.#checked), config);
    for (let number = this.#checked + 1; number <= newest; number += 1) {
      const { bytes, hash } = this.at(number);
      const result = verifyNext(this.#crypto, state, bytes);
      if (!result.ok) throw damagedRecord(this.#catalogEntry, 'block', number, 'contradiction');
      state = result.state;
      const block = { number, bytes, hash };
      operations.push(
        putsForBlock(this.#catalogEntry.slot, block, indexOfNumber(terms, number))[0]!,
      );
    }
    return operations;
  }
}
