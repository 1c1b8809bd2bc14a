/** Reads pages of transactions from blocks that this browser has verified. */
import { transactionAt } from '@cairn/ledger';
import { fieldsOf, type JsonField, previewOf } from './preview.ts';
import { type CheckedBlock, faultIn } from './verification.ts';

export const PAGE_ROWS = 25;
const PREVIEW_CHARACTERS = 160;

export interface Position {
  readonly block: number;
  readonly index: number;
}

export interface Row extends Position {
  readonly checked: CheckedBlock;
  /** Null if the block failed verification, or has no transaction at this position. */
  readonly id: string | null;
  /** The start of the payload, or the reason why verification failed. */
  readonly text: string;
  /** Shown instead of `text` if the payload is a JSON object. */
  readonly fields?: readonly JsonField[];
}

export function rowAt(checked: CheckedBlock, { block, index }: Position): Row {
  const fault = faultIn(checked);
  if (fault !== null) return { block, index, checked, id: null, text: fault };
  const { header, body } = checked.block!;
  const { id, payload } = transactionAt(body, index);
  if (header.kind === 'config') return { block, index, checked, id, text: 'Channel settings' };
  const { text } = previewOf(payload, PREVIEW_CHARACTERS);
  return { block, index, checked, id, text, fields: fieldsOf(payload) };
}

/** A block that failed verification takes one row, because its content is not trustworthy. */
export const rowCountOf = (checked: CheckedBlock): number =>
  faultIn(checked) === null ? checked.block!.body.count : 1;

export interface BlockSource {
  readonly height: number;
  check(number: number): Promise<CheckedBlock>;
}

/**
 * Returns the page that starts at `start` and continues toward older (`step` -1) or newer (`step`
 * 1) transactions, in that order. `start.index` may lie outside its block.
 */
export async function readRows(source: BlockSource, start: Position, step: 1 | -1): Promise<Row[]> {
  const rows: Row[] = [];
  const exists = (number: number): boolean => number >= 0 && number < source.height;
  const first = step < 0 ? Math.min(start.block, source.height - 1) : start.block;
  for (let block = first; exists(block) && rows.length < PAGE_ROWS; block += step) {
    const checked = await source.check(block);
    const count = rowCountOf(checked);
    const from = block === start.block ? start.index : -step * Number.POSITIVE_INFINITY;
    let index = step < 0 ? Math.min(from, count - 1) : Math.max(from, 0);
    for (; index >= 0 && index < count && rows.length < PAGE_ROWS; index += step) {
      rows.push(rowAt(checked, { block, index }));
    }
    // Prefetch enough blocks to fill the page, assuming that they have as many rows as this block.
    // `check` caches the blocks.
    for (let ahead = 1; ahead <= Math.ceil((PAGE_ROWS - rows.length) / count); ahead++) {
      if (exists(block + ahead * step)) source.check(block + ahead * step).catch(() => {});
    }
  }
  return rows;
}
