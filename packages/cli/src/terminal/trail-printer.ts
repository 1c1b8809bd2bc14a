/**
 * Selects and prints what `cairn follow` has verified, in the same way for a channel and an archive.
 * No filter or format hides a recovery: each one is reported on standard error.
 */
import type { StreamedTransaction, TransactionGroup, VerifiedBlock } from '@cairn/client';
import {
  asHash,
  authorsOf,
  describeRecovery,
  fromHex,
  jsonOfTransaction,
  parseVersionId,
  type Recovery,
  recoveryIn,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { formatCount } from '@cairn/toolkit';
import { CSV_HEADER, formatCsvRow } from './csv.ts';
import { blockLine, transactionLine } from './present.ts';
import { paint, type Terminal, warningLine } from './terminal.ts';

export interface TrailOptions {
  readonly json: boolean;
  readonly csv: boolean;
  readonly transactions: boolean;
  readonly keyPrefix?: string | undefined;
  readonly kind?: VerifiedBlock['kind'] | undefined;
  readonly since?: Date | undefined;
  readonly until?: Date | undefined;
}

/** Without this mark, Excel reads a CSV file in a legacy encoding. */
const BYTE_ORDER_MARK = '\ufeff';

export class TrailPrinter {
  readonly printsTransactions: boolean;
  /** The number of blocks that were printed, or of which a transaction was printed. */
  printed = 0;
  /** True once a block at or after `until` has shown that the period cannot grow. */
  isPeriodClosed = false;
  readonly #terminal: Terminal;
  readonly #options: TrailOptions;
  #hasHeader = false;
  #rowCount = 0;

  constructor(terminal: Terminal, options: TrailOptions) {
    this.#terminal = terminal;
    this.#options = options;
    this.printsTransactions =
      options.transactions || options.csv || options.keyPrefix !== undefined;
  }

  /** Takes every block in order, including the blocks that the options exclude. */
  printBlock(block: VerifiedBlock): void {
    const { json, kind = block.kind, since, until } = this.#options;
    const recovery = block.kind === 'config' ? recoveryIn(block.bytes) : null;
    this.#warn(recovery);
    if (this.isPeriodClosed || (since !== undefined && block.timestampMs < since.getTime())) return;
    this.isPeriodClosed = until !== undefined && block.timestampMs >= until.getTime();
    if (this.printsTransactions) {
      const { number, hash, channelId } = block;
      const transactions = this.isPeriodClosed ? [] : selectTransactions(block, this.#options);
      // A recovery that closes the period is included, because it may have lost the period's end.
      if (transactions.length === 0 && recovery === null) return;
      this.#printTransactions({ position: { number, hash, channelId }, transactions }, recovery);
    } else if (!this.isPeriodClosed && kind === block.kind) {
      this.printed++;
      if (!json) this.#terminal.print(blockLine(block));
      else this.#terminal.print(JSON.stringify(recovery ? { ...block.toJSON(), recovery } : block));
    }
  }

  /** Takes a group of a live stream, which has already selected the transactions. */
  printGroup(group: TransactionGroup): void {
    const { position, recoveredAt } = group;
    const recovery =
      recoveredAt === undefined ? null : describeRecovery(position.number, recoveredAt);
    this.#warn(recovery);
    this.#printTransactions(group, recovery);
  }

  /**
   * Completes a CSV export, which has a header row even if it is empty. The rows usually go to a
   * file, so only the summary reveals an empty period or an unintended time zone.
   */
  end(): void {
    const { csv, since, until } = this.#options;
    if (!csv) return;
    this.#printRows([]);
    const bounds: string[] = [];
    if (since !== undefined) bounds.push(`at or after ${since.toISOString()}`);
    if (until !== undefined) bounds.push(`before ${until.toISOString()}`);
    const period = bounds.length === 0 ? '' : ` dated ${bounds.join(' and ')}`;
    this.#terminal.note(`Exported ${formatCount(this.#rowCount, 'transaction')}${period}.`);
  }

  #warn(recovery: Recovery | null): void {
    if (recovery !== null) this.#terminal.note(warningLine(recovery.message));
  }

  #printTransactions(
    { position, transactions }: TransactionGroup,
    recovery: Recovery | null,
  ): void {
    const terminal = this.#terminal;
    if (transactions.length > 0) this.printed++;
    if (this.#options.csv) {
      this.#printRows(transactions.map(formatCsvRow));
    } else if (this.#options.json) {
      const group = { position, transactions: transactions.map(jsonOfStreamed) };
      terminal.print(JSON.stringify(recovery ? { ...group, recovery } : group));
    } else if (transactions.length > 0) {
      // Stripping colors from redirected output would take longer than verifying the blocks.
      const color: typeof paint = terminal.liveOutput ? paint : (_style, text) => text;
      terminal.print(transactions.map((each) => transactionLine(each.id, each, color)).join('\n'));
    }
  }

  #printRows(rows: string[]): void {
    const terminal = this.#terminal;
    this.#rowCount += rows.length;
    if (!this.#hasHeader)
      rows.unshift(`${terminal.liveOutput ? '' : BYTE_ORDER_MARK}${CSV_HEADER}`);
    this.#hasHeader = true;
    if (rows.length === 0) return;
    // `print` escapes carriage returns, which a file must keep.
    if (terminal.liveOutput) terminal.print(rows.join('\n'));
    else terminal.printBytes(Buffer.from(`${rows.join('\r\n')}\r\n`));
  }
}

function selectTransactions(
  block: VerifiedBlock,
  { keyPrefix, json, csv }: TrailOptions,
): StreamedTransaction[] {
  if (block.kind !== 'data') return [];
  const { number, hash: blockHash, timestamp, timestampMs, certified } = block;
  const channelId = asHash(fromHex(block.channelId));
  const selected: StreamedTransaction[] = [];
  for (const [index, each] of block.transactions.entries()) {
    const keyed = parseVersionId(each.id);
    if (keyPrefix !== undefined && !keyed?.key.startsWith(keyPrefix)) continue;
    const position = { block: number, index, blockHash, timestamp, timestampMs, certified };
    // Checking a signature is slow, and the text format does not show the author.
    const showsAuthor = each.author !== undefined && (json || csv);
    const authorship = showsAuthor
      ? { authorVerified: authorsOf(nodeCrypto).isSigned(each, channelId) }
      : null;
    selected.push(Object.assign(position, each, keyed, authorship));
  }
  return selected;
}

/** The client returns payloads as `Buffer` views. */
const toBase64 = (payload: Uint8Array): string => (payload as Buffer).toString('base64');

/** Has the fields of the client's `jsonOfGroup`, which would copy each transaction twice more. */
function jsonOfStreamed(each: StreamedTransaction) {
  const { id, payload, author, signature } = jsonOfTransaction(each, toBase64);
  const {
    key,
    version,
    authorVerified,
    block,
    index,
    blockHash,
    timestamp,
    timestampMs,
    certified,
  } = each;
  return {
    key,
    version,
    id,
    payload,
    author,
    signature,
    authorVerified,
    block,
    index,
    blockHash,
    timestamp,
    timestampMs,
    certified,
  };
}
