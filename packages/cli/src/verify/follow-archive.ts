/**
 * `cairn follow --archive`: prints an archive in the formats of `cairn follow`. Each block is printed
 * from the bytes that were just verified, and only one block is in memory at a time.
 */

import { auditArchive } from '@cairn/archiver';
import {
  authorsOf,
  type Block,
  type ChainState,
  jsonOfHeader,
  jsonOfTransaction,
  nodeNameOf,
  parseVersionId,
  transactionAt,
} from '@cairn/ledger';
import { exitCodes, nodeCrypto } from '@cairn/platform';
import type { Result, Session } from '../framework/command.ts';
import { type TrustInput, withStateFileName } from '../given-file.ts';
import { blockLine, transactionLine } from '../terminal/present.ts';
import { paint } from '../terminal/terminal.ts';
import { describeOmissions, openArchive, toAuditError } from './archive.ts';

interface Format {
  readonly json: boolean;
  readonly transactions: boolean;
}

export async function followArchive(
  address: string,
  input: TrustInput & Format,
  { terminal, signal }: Session,
): Promise<Result> {
  // The terminal strips colors from redirected output. That takes longer than verifying the blocks,
  // so redirected transactions are formatted without colors.
  const color: typeof paint = terminal.liveOutput ? paint : (_style, text) => text;
  const read = async (block: Block, state: ChainState): Promise<void> => {
    signal.throwIfAborted();
    if (input.transactions && block.header.kind !== 'data') return;
    terminal.print(formatBlock(block, state, input, color));
    await terminal.drain(signal);
  };
  try {
    const archive = openArchive(address, input, signal);
    terminal.endWithReader(exitCodes.done);
    const audit = await auditArchive({ ...archive, read });
    const failure = toAuditError(audit, archive);
    if (failure !== null) return { failure };
    for (const line of describeOmissions(audit)) terminal.note(line);
    return {};
  } catch (error) {
    if (signal.aborted) return { exitCode: exitCodes.interrupted };
    throw withStateFileName(error, input.state);
  }
}

/** An archive is read into buffers, and a payload is a view of its block. */
const toBase64 = (payload: Uint8Array): string => (payload as Buffer).toString('base64');

function formatBlock(
  block: Block,
  { channelId, config: { config } }: ChainState,
  format: Format,
  color: typeof paint,
): string {
  const nameOf = (nodeId: number) => nodeNameOf(config, nodeId);
  const header = jsonOfHeader(block, { channel: config.channel, channelId, nameOf });
  const all = Array.from({ length: block.body.count }, (_, at) => transactionAt(block.body, at));
  if (!format.transactions) {
    return format.json
      ? JSON.stringify({
          ...header,
          transactions: all.map((each) => jsonOfTransaction(each, toBase64)),
        })
      : blockLine({ ...header, transactions: all });
  }
  const { number, hash, timestamp, timestampMs } = header;
  if (!format.json) {
    return all
      .map(({ id, payload }) =>
        transactionLine(id, { id, payload, timestamp, block: number }, color),
      )
      .join('\n');
  }
  // The client's `jsonOfGroup` would copy each transaction twice more, so the same fields are built
  // here.
  const transactions = all.map((each, index) => {
    const keyed = parseVersionId(each.id);
    const { id, payload, author, signature } = jsonOfTransaction(each, toBase64);
    const authorVerified = each.author && authorsOf(nodeCrypto).isSigned(each, channelId);
    return {
      key: keyed?.key,
      version: keyed?.version,
      id,
      payload,
      author,
      signature,
      authorVerified,
      block: number,
      index,
      blockHash: hash,
      timestamp,
      timestampMs,
      certified: true,
    };
  });
  const position = { number, hash, channelId: header.channelId };
  return JSON.stringify({ position, transactions });
}
