/** Formats blocks, payloads and tables for display. */
import { stripVTControlCharacters } from 'node:util';
import {
  abbreviate,
  encodeKey,
  type HeaderJson,
  type Recovery,
  readableText,
  showSeparators,
  type Transaction,
} from '@cairn/ledger';
import { formatList } from '@cairn/toolkit';
import { stringify } from 'yaml';
import { paint, warningLine } from './terminal.ts';

export const tick = paint('green', '✓');

const widthOf = (cell: string): number => stripVTControlCharacters(cell).length;

/** Aligns rows in borderless columns. If `width` is given, the last column wraps to fit. */
export function columns(rows: readonly (readonly string[])[], width?: number): string {
  const widths: number[] = [];
  for (const [at, cell] of rows.flatMap((row) => [...row.slice(0, -1).entries()])) {
    widths[at] = Math.max(widths[at] ?? 0, widthOf(cell));
  }
  const padded = (cell: string, at: number) => cell + ' '.repeat(widths[at]! - widthOf(cell) + 2);
  const lines = rows.map((row) => {
    const before = row.slice(0, -1).map(padded).join('');
    const indent = ' '.repeat(widthOf(before));
    const last = width === undefined ? row.at(-1)! : wrapText(row.at(-1)!, width - indent.length);
    return `${before}${last.replaceAll('\n', `\n${indent}`)}`.trimEnd();
  });
  return lines.join('\n');
}

export const wrapText = (text: string, width: number): string =>
  text.replace(new RegExp(`(.{1,${width}})(?: |$)`, 'g'), '$1\n').trimEnd();

/** Formats rows of a name and a value, with the names dimmed. */
export const factTable = (rows: readonly (readonly string[])[]): string =>
  columns(rows.map(([name = '', value = '']) => [paint('dim', name), value]));

/** Returns the URL of a listener. */
export const urlOf = (host: string, port: number, isSecure = false): string =>
  `${isSecure ? 'https' : 'http'}://${host.includes(':') ? `[${host}]` : host}:${port}`;

export function clip(text: string, width: number): string {
  return text.length <= width ? text : `${text.slice(0, Math.max(1, width - 1))}…`;
}

/** The label tells the bytes 0x10 0x00 apart from the text "1000". */
export const hexText = (bytes: Uint8Array, width = Number.POSITIVE_INFINITY): string =>
  `(hex) ${clip(Buffer.from(bytes.subarray(0, width)).toString('hex'), width)}`;

/** Returns the payload as one line of text, or its first bytes in hex. */
export function payloadPreview(payload: Uint8Array, width: number): string {
  const text = readableText(payload);
  return text === null
    ? hexText(payload, width)
    : showSeparators(abbreviate(text.replace(/\r?\n$/, ''), width));
}

type ShownBlock = HeaderJson & { readonly transactions: readonly Transaction[] };

/** A writer's name, and the indexes of the transactions that it has signed in one block. */
type BlockWriter = readonly [name: string, indexes: readonly number[]];

const SHOWN_INDEXES_MAX = 10;

function writerRow([name, indexes]: BlockWriter): string[] {
  const noun = indexes.length === 1 ? 'transaction' : 'transactions';
  return ['writer', `${name}: ${noun} ${formatList(indexes, SHOWN_INDEXES_MAX)}`];
}

/** `width` is the terminal width in columns. */
export function blockView(
  block: ShownBlock,
  shownMax: number,
  width: number,
  writers: readonly BlockWriter[] = [],
): string {
  const { channel, number, kind, transactions } = block;
  const rows = [
    ['hash', paint('cyan', block.hash)],
    ['previous', block.previousHash],
    ['root', block.transactionsRoot],
    ['time', block.timestamp],
    ['term', String(block.term)],
    ['proposer', block.proposer ?? 'none (block 0)'],
    ['configuration', `block ${block.configNumber}`],
    ['transactions', `${block.transactionCount} in ${block.bodyBytes} bytes`],
    ['channel id', block.channelId],
    ...writers.map(writerRow),
  ];
  const title = `Block ${number} of ${channel}${kind === 'config' ? ' (configuration)' : ''}`;
  const heading = `${paint('bold', title)}\n${factTable(rows)}\n\n`;
  const [first] = transactions;
  if (kind === 'config' && first !== undefined) return `${heading}${configurationText(first)}`;
  const preview = (payload: Uint8Array) => payloadPreview(payload, Math.max(20, width - 50));
  const lines = transactions
    .slice(0, shownMax)
    .map(({ id, payload }, i) => [paint('dim', String(i)), clip(id, 40), preview(payload)]);
  const rest = transactions.length - lines.length;
  const more =
    rest > 0 ? paint('dim', `\nand ${rest} more; use --json or --out to get all of them`) : '';
  return `${heading}${columns(lines)}${more}`;
}

interface TransactionPosition {
  readonly channel: string;
  readonly block: number;
  readonly index: number;
  readonly timestamp: string;
}

/** Formats a transaction and its entire payload as one line. */
export function transactionLine(
  label: string,
  { timestamp, block, payload }: Transaction & Pick<TransactionPosition, 'timestamp' | 'block'>,
  color = paint,
  writer?: string,
): string {
  const position = color('dim', `${timestamp}  block ${block}`);
  const name = writer === undefined ? '' : `${color('cyan', writer)}  `;
  const text = readableText(payload);
  const shown = text === null ? hexText(payload) : showSeparators(text.replace(/\r?\n$/, ''));
  return `${color('bold', label.padStart(6))}  ${position}  ${name}${shown}`;
}

/** The time shown is the block timestamp, taken from the leader's clock when it cut the block. */
export function transactionView(
  transaction: Transaction & { readonly authorVerified?: boolean },
  position: TransactionPosition,
  authorName?: string,
): string {
  const { id, payload, author, authorVerified } = transaction;
  const signatureNote = authorVerified
    ? `(${authorName === undefined ? '' : `${authorName}, `}signature verified)`
    : paint('red', '(not verified: the signature is invalid)');
  const rows = [
    ['block', `${position.block}, transaction ${position.index}`],
    ['time', position.timestamp],
    ...(author === undefined ? [] : [['author', `${encodeKey(author)} ${signatureNote}`]]),
  ];
  const heading = `${paint('bold', `${id} of ${position.channel}`)}\n${factTable(rows)}`;
  return `${heading}\n\n${readableText(payload) ?? hexText(payload)}`;
}

/** Formats a config block's document as YAML, with its approvals last. */
function configurationText({ payload }: Transaction): string {
  const { config, approvals } = JSON.parse(Buffer.from(payload).toString('utf8')) as {
    readonly config: object;
    readonly approvals: readonly unknown[];
  };
  return stringify(approvals.length === 0 ? config : { ...config, approvals }).trimEnd();
}

/** Formats a block as the single line that `follow` prints. */
export function blockLine(block: ShownBlock): string {
  const { transactions, timestamp, hash, term, proposer } = block;
  const number = paint('bold', String(block.number).padStart(6));
  const count = `${block.transactionCount} tx`.padStart(7);
  const facts = `${hash.slice(0, 12)}  ${count}  term ${term}  ${proposer ?? '-'}`;
  const preview = transactions[0] ? payloadPreview(transactions[0].payload, 40) : '';
  return `${tick} ${number}  ${timestamp}  ${facts}  ${paint('dim', preview)}`;
}

export const recoveryLines = (recoveries: readonly Recovery[] = []): string[] =>
  recoveries.map(({ message }) => warningLine(message));

const ERRORS_SHOWN_MAX = 20;

/** Joins the first few error messages and counts the rest. */
export function summarizeErrors(sentences: readonly string[]): string {
  const [shown, more] = [
    sentences.slice(0, ERRORS_SHOWN_MAX).join(' '),
    sentences.length - ERRORS_SHOWN_MAX,
  ];
  return more > 0 ? `${shown} ${more} more; use --json to see all.` : shown;
}

/** The message for an empty channel list. If no orderer responded, channels may still exist. */
export function describeNoChannels(orderers: readonly { readonly up: boolean }[]): string {
  return orderers.some(({ up }) => up)
    ? 'No channels.'
    : 'No channels found, because no orderer responded.';
}
