/**
 * Decodes disk transactions from their raw records, independently of the store's code.
 *
 *   0x02 | slot u32                    a channel's name and id
 *   0x10 | slot u32 | table u8 | ...   S: state, L: log entry, N: block number record, B: block,
 *                                      K: first unpruned block
 *
 * It reads only what the oracle needs: the hard state, the log's bounds, and entries with their
 * blocks.
 */
import type { EntryKind, Index, MemberId, Term } from '@cairn/raft';
import type { Disk, DiskOperation, DiskRecord } from '@cairn/store';
import type { ChannelRecordWrite, DiskTransaction, WrittenEntry } from '../oracle/observer.ts';

const CHANNEL = 0x02;
const RECORDS = 0x10;
const LOG = 0x4c;
const STATE = 0x53;
const BLOCK = 0x42;
const KEPT = 0x4b;
const KINDS: readonly EntryKind[] = ['noop', 'data', 'config'];

function u32(bytes: Uint8Array, at: number): number {
  return (
    ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0
  );
}

function u64(bytes: Uint8Array, at: number): number {
  return u32(bytes, at) * 0x1_0000_0000 + u32(bytes, at + 4);
}

type Records = Pick<Disk, 'get'>;

interface StoredBlock {
  readonly channel: string;
  readonly number: number;
  readonly key: Uint8Array;
  readonly bytes: Uint8Array;
}

/** One channel's records in one transaction. */
class SlotRecords {
  readonly slot: number;
  state: Uint8Array | null = null;
  readonly log: { readonly index: number; readonly record: Uint8Array }[] = [];
  readonly blocks: { readonly number: number; readonly bytes: Uint8Array }[] = [];

  constructor(slot: number) {
    this.slot = slot;
  }

  block(number: number): Uint8Array | null {
    // A linear search is fine, because a transaction usually has one block.
    for (const each of this.blocks) if (each.number === number) return each.bytes;
    return null;
  }
}

/** Decodes one node's transactions, and remembers its channel names. */
export class RecordReader {
  readonly #names = new Map<number, string>();
  /** The sequence number of the transaction that first used each slot. */
  readonly #createdIn = new Map<number, number>();

  /** Reads only the channel names, because other records may be damaged. */
  learn(operations: readonly DiskOperation[]): void {
    for (const operation of operations) if (operation.type === 'put') this.#learnName(operation);
  }

  /**
   * Records which channel a slot holds. Returns the channel's name if the channel was previously in
   * another slot, and null otherwise.
   */
  #learnName({ key, value }: DiskRecord): string | null {
    if (key[0] !== CHANNEL || key.length !== 5) return null;
    const [slot, name] = [u32(key, 1), nameIn(value)];
    const isNew = !this.#names.has(slot);
    const isAgain = isNew && [...this.#names.values()].includes(name);
    this.#names.set(slot, name);
    return isAgain ? name : null;
  }

  read(seq: number, operations: readonly DiskOperation[]): DiskTransaction {
    const slots: SlotRecords[] = [];
    const resetChannels: string[] = [];
    const renumbered: number[] = [];
    for (const operation of operations) {
      if (operation.type !== 'put') continue;
      const { key } = operation;
      if (key[0] === CHANNEL) {
        const slot = u32(key, 1);
        if (this.#names.has(slot)) renumbered.push(slot);
        else this.#createdIn.set(slot, seq);
      }
      const again = this.#learnName(operation);
      if (again !== null) resetChannels.push(again);
      this.#sort(operation.key, operation.value, slots);
    }
    const channels: ChannelRecordWrite[] = [];
    const rebuiltChannels: string[] = [];
    for (const records of slots) {
      const channel = this.#names.get(records.slot);
      if (records.state === null || channel === undefined) continue;
      if (renumbered.includes(records.slot)) rebuiltChannels.push(channel);
      channels.push(writeOf(channel, records.state, records));
    }
    return { seq, resetChannels, rebuiltChannels, channels, operations: operations.length };
  }

  /** Forgets the slots of a lost transaction, which are free again after the crash. */
  forget({ seq }: DiskTransaction): void {
    for (const [slot, createdIn] of this.#createdIn) {
      if (createdIn !== seq) continue;
      this.#createdIn.delete(slot);
      this.#names.delete(slot);
    }
  }

  /** Returns the blocks that the operations would delete or overwrite on this disk. */
  blocksDeletedBy(operations: readonly DiskOperation[], disk: Records): StoredBlock[] {
    const blocks: StoredBlock[] = [];
    for (const { key } of operations) {
      const bytes = key[0] === RECORDS && key[5] === BLOCK ? disk.get(key) : undefined;
      const channel = bytes && this.#names.get(u32(key, 1));
      if (bytes && channel) blocks.push({ channel, number: u64(key, 6), key, bytes });
    }
    return blocks;
  }

  /** Returns whether any copy of the channel on this disk holds the block or has pruned it. */
  hasBlock({ channel, number, key, bytes }: StoredBlock, disk: Records): boolean {
    return [...this.#names].some(([slot, name]) => {
      if (name !== channel) return false;
      const own = Buffer.from(key);
      own.writeUInt32BE(slot, 1);
      const stored = disk.get(own);
      if (stored !== undefined && Buffer.compare(stored, bytes) === 0) return true;
      const kept = disk.get(Uint8Array.of(...own.subarray(0, 5), KEPT));
      return kept !== undefined && number < u64(kept, 0);
    });
  }

  #sort(key: Uint8Array, value: Uint8Array, slots: SlotRecords[]): void {
    if (key[0] !== RECORDS) return;
    const records = recordsOf(u32(key, 1), slots);
    if (key[5] === STATE) records.state = value;
    else if (key[5] === LOG) records.log.push({ index: u64(key, 6), record: value });
    else if (key[5] === BLOCK) records.blocks.push({ number: u64(key, 6), bytes: value });
  }
}

/** Checks the last slot first, because a channel's records are usually adjacent. */
function recordsOf(slot: number, slots: SlotRecords[]): SlotRecords {
  const last = slots.at(-1);
  const found = last?.slot === slot ? last : slots.find((each) => each.slot === slot);
  if (found !== undefined) return found;
  const records = new SlotRecords(slot);
  slots.push(records);
  return records;
}

function nameIn(value: Uint8Array): string {
  // If the orderer has left the channel, a zero precedes the length of the name.
  const at = value[40] === 0 ? 41 : 40;
  // The length may be corrupted, but `subarray` stops at the end of the record.
  return Buffer.from(value.subarray(at + 1, at + 1 + value[at]!)).toString('latin1');
}

function writeOf(channel: string, state: Uint8Array, records: SlotRecords): ChannelRecordWrite {
  const { log } = records;
  if (log.length > 1) log.sort((one, other) => one.index - other.index);
  return {
    channel,
    hard: {
      term: u64(state, 0) as Term,
      vote: u64(state, 8) as MemberId,
      commit: u64(state, 16) as Index,
    },
    first: u64(state, 24) as Index,
    last: u64(state, 32) as Index,
    newestNumber: u64(state, 40),
    entries: log.map(({ index, record }) => entryOf(index, record, records)),
  };
}

function entryOf(index: number, record: Uint8Array, records: SlotRecords): WrittenEntry {
  const kind = KINDS[record[8]!]!;
  const block = kind === 'noop' ? null : records.block(u64(record, 9));
  return { index: index as Index, term: u64(record, 0) as Term, kind, block };
}
