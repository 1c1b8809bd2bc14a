/** Reads pages of transactions from blocks that this browser has verified. */
import { readableText, type Transaction, transactionAt } from '@cairn/ledger';
import { fieldsOf, type JsonField, previewOf } from '../text/preview.ts';
import { type ChannelVerification, type CheckedBlock, faultIn } from './verification.ts';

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
  readonly transaction?: Transaction;
  /** The start of the payload, or the reason why verification failed. */
  readonly text: string;
  /** Shown instead of `text` if the payload is a JSON object. */
  readonly fields?: readonly JsonField[];
}

export function rowAt(checked: CheckedBlock, { block, index }: Position): Row {
  const fault = faultIn(checked);
  if (fault !== null) return { block, index, checked, id: null, text: fault };
  const { header, body } = checked.block!;
  const transaction = transactionAt(body, index);
  const row = { block, index, checked, id: transaction.id, transaction };
  if (header.kind === 'config') return { ...row, text: 'Channel settings' };
  const { text } = previewOf(transaction.payload, PREVIEW_CHARACTERS);
  return { ...row, text, fields: fieldsOf(transaction.payload) };
}

/** A block that failed verification takes one row, because its content is not trustworthy. */
export const rowCountOf = (checked: CheckedBlock): number =>
  faultIn(checked) === null ? checked.block!.body.count : 1;

/**
 * Returns the positions of the other transactions in a block that quote this transaction's id in
 * their payloads, or whose ids it quotes. Blocks do not record the boundaries of atomic batches, so
 * such a mention is the only relation that the ledger shows.
 */
export function findMentions({ block }: CheckedBlock, shown: Transaction): number[] {
  const shownText = readableText(shown.payload);
  return [...Array(block!.body.count).keys()].filter((index) => {
    const { id, payload } = transactionAt(block!.body, index);
    if (id === shown.id) return false;
    return (
      shownText?.includes(JSON.stringify(id)) ||
      readableText(payload)?.includes(JSON.stringify(shown.id))
    );
  });
}

type BlockSource = Pick<ChannelVerification, 'check' | 'prefetch'>;

/**
 * Returns the page that starts at `start` and continues toward older (`step` -1) or newer (`step`
 * 1) transactions, in that order. `start.index` may lie outside its block.
 */
export async function readRows(
  source: BlockSource,
  height: number,
  start: Position,
  step: 1 | -1,
): Promise<Row[]> {
  const rows: Row[] = [];
  const exists = (number: number): boolean => number >= 0 && number < height;
  const first = step < 0 ? Math.min(start.block, height - 1) : start.block;
  for (let block = first; exists(block) && rows.length < PAGE_ROWS; block += step) {
    const checked = await source.check(block);
    const count = rowCountOf(checked);
    const from = block === start.block ? start.index : -step * Number.POSITIVE_INFINITY;
    let index = step < 0 ? Math.min(from, count - 1) : Math.max(from, 0);
    for (; index >= 0 && index < count && rows.length < PAGE_ROWS; index += step) {
      rows.push(rowAt(checked, { block, index }));
    }
    // Prefetch enough blocks to fill the page, assuming that they have as many rows as this block.
    const far = block + step * Math.ceil((PAGE_ROWS - rows.length) / count);
    source.prefetch(Math.min(block, far), Math.min(Math.max(block, far), height - 1));
  }
  return rows;
}
