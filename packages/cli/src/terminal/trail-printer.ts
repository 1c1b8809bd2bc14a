/**
 * Selects and prints what `cairn follow` has verified, in the same way for a channel and an archive.
 * No filter or format hides a recovery: each one is reported on standard error.
 */
import type { StreamedTransaction, TransactionGroup, VerifiedBlock } from '@cairn/client';
import type { ClusterDirectory, KnownWriter } from '@cairn/cluster';
import {
  asHash,
  authorsOf,
  type Crypto,
  describeRecovery,
  fromHex,
  jsonOfTransaction,
  parseVersionId,
  type Recovery,
  recoveryIn,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { formatCount } from '@cairn/toolkit';
import { type CsvOptions, formatCsvHeader, formatCsvRow } from './csv.ts';
import { type Bound, type Bounds, idOf, Period, type Span } from './period.ts';
import { blockLine, transactionLine } from './present.ts';
import { paint, type Terminal, warningLine } from './terminal.ts';
import { WriterNames } from './writer-names.ts';

export interface TrailOptions extends Bounds, CsvOptions {
  readonly json: boolean;
  readonly csv: boolean;
  readonly transactions: boolean;
  readonly keyPrefix?: string | undefined;
  readonly kind?: VerifiedBlock['kind'] | undefined;
}

/** Without this mark, Excel reads a CSV file in a legacy encoding. */
const BYTE_ORDER_MARK = '\ufeff';

export class TrailPrinter {
  readonly printsTransactions: boolean;
  /** The number of blocks that were printed, or of which a transaction was printed. */
  printed = 0;
  readonly period: Period;
  readonly #terminal: Terminal;
  readonly #options: TrailOptions;
  readonly #crypto: Crypto;
  readonly #names: WriterNames | null;
  #hasHeader = false;
  #rowCount = 0;

  /** `crypto` verifies the authors' signatures, and may already know the results. */
  constructor(
    {
      terminal,
      clusterDir,
    }: { readonly terminal: Terminal; readonly clusterDir: ClusterDirectory },
    options: TrailOptions,
    crypto = nodeCrypto,
  ) {
    this.#crypto = crypto;
    this.#terminal = terminal;
    this.#options = options;
    this.period = new Period(options);
    const { transactions, csv, names = false, keyPrefix, since, until } = options;
    this.#names = names ? new WriterNames(clusterDir, terminal).warnIfEmpty() : null;
    // An id can divide a block.
    this.printsTransactions =
      transactions || csv || names || (keyPrefix ?? idOf(since) ?? idOf(until)) !== undefined;
  }

  /**
   * Takes every block in order, including the blocks that the options exclude. Returns the part of the
   * block that is in the period.
   */
  printBlock(block: VerifiedBlock): Span {
    const recovery = block.kind === 'config' ? recoveryIn(block.bytes) : null;
    this.#warn(recovery);
    const wasClosed = this.period.isClosed;
    const span = this.period.advance(block);
    if (this.period.hasStarted && !wasClosed) this.#printSpan(block, span, recovery);
    return span;
  }

  #printSpan(block: VerifiedBlock, span: Span, recovery: Recovery | null): void {
    const { json, kind = block.kind } = this.#options;
    if (this.printsTransactions) {
      const { number, hash, channelId } = block;
      const transactions = selectTransactions(block, span, this.#options, this.#crypto);
      // A recovery that closes the period is included, because it may have lost the period's end.
      if (transactions.length === 0 && recovery === null) return;
      this.#printTransactions({ position: { number, hash, channelId }, transactions }, recovery);
    } else if (!this.period.isClosed && kind === block.kind) {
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
    if (since !== undefined)
      bounds.push(describeBound(since, 'dated at or after', 'starting with'));
    if (until !== undefined) {
      const dated = since instanceof Date ? 'before' : 'dated before';
      bounds.push(describeBound(until, dated, 'ending before'));
    }
    const period = bounds.length === 0 ? '' : ` ${bounds.join(' and ')}`;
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
    const names = this.#names;
    names?.refresh();
    if (transactions.length > 0) this.printed++;
    if (this.#options.csv) {
      this.#printRows(
        transactions.map((each) => formatCsvRow(each, this.#options, names?.writerOf(each))),
      );
    } else if (this.#options.json) {
      const shown = transactions.map((each) => jsonOfStreamed(each, names?.writerOf(each)));
      const group = { position, transactions: shown };
      terminal.print(JSON.stringify(recovery ? { ...group, recovery } : group));
    } else if (transactions.length > 0) {
      // Stripping colors from redirected output would take longer than verifying the blocks.
      const color: typeof paint = terminal.liveOutput ? paint : (_style, text) => text;
      const lines = transactions.map((each) =>
        transactionLine(each.id, each, color, names?.describe(each)),
      );
      terminal.print(lines.join('\n'));
    }
  }

  #printRows(rows: string[]): void {
    const terminal = this.#terminal;
    this.#rowCount += rows.length;
    if (!this.#hasHeader)
      rows.unshift(
        `${terminal.liveOutput ? '' : BYTE_ORDER_MARK}${formatCsvHeader(this.#options)}`,
      );
    this.#hasHeader = true;
    if (rows.length === 0) return;
    // `print` escapes carriage returns, which a file must keep.
    if (terminal.liveOutput) terminal.print(rows.join('\n'));
    else terminal.printBytes(Buffer.from(`${rows.join('\r\n')}\r\n`));
  }
}

const describeBound = (bound: Bound, beforeTime: string, beforeId: string): string =>
  bound instanceof Date ? `${beforeTime} ${bound.toISOString()}` : `${beforeId} ${bound.id}`;

export const matchesKeyPrefix = (id: string, keyPrefix: string | undefined): boolean =>
  keyPrefix === undefined || parseVersionId(id)?.key.startsWith(keyPrefix) === true;

function selectTransactions(
  block: VerifiedBlock,
  { start, end }: Span,
  { keyPrefix, json, csv, names }: TrailOptions,
  crypto: Crypto,
): StreamedTransaction[] {
  if (block.kind !== 'data') return [];
  const { number, hash: blockHash, timestamp, timestampMs, certified } = block;
  const channelId = asHash(fromHex(block.channelId));
  const selected: StreamedTransaction[] = [];
  for (const [index, each] of block.transactions.entries()) {
    if (index < start || index >= end || !matchesKeyPrefix(each.id, keyPrefix)) continue;
    const keyed = parseVersionId(each.id);
    const position = { block: number, index, blockHash, timestamp, timestampMs, certified };
    // Checking a signature is slow, and the text format shows the author only with --names.
    const showsAuthor = each.author !== undefined && (json || csv || names);
    const authorship = showsAuthor
      ? { authorVerified: authorsOf(crypto).isSigned(each, channelId) }
      : null;
    selected.push(Object.assign(position, each, keyed, authorship));
  }
  return selected;
}

/** The client returns payloads as `Buffer` views. */
const toBase64 = (payload: Uint8Array): string => (payload as Buffer).toString('base64');

/** Has the fields of the client's `jsonOfGroup`, which would copy each transaction twice more. */
function jsonOfStreamed(each: StreamedTransaction, writer: KnownWriter | undefined) {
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
    writer,
  };
}
