/**
 * `cairn fetch --abandoned`: prints the blocks in an orderer's `CHANNEL-abandoned-*.block` files. Each
 * file holds the canonical bytes of one or more blocks, back to back.
 */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import {
  type Block,
  BODY_OFFSET,
  decodeBlock,
  decodeHeader,
  equalBytes,
  HEADER_BYTES,
  jsonOfBlock,
  LedgerError,
  parseChannelName,
  rootOf,
  toHex,
  transactionAt,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import {
  formatCount,
  listFileStems,
  notFound,
  readFileOrFail,
  verificationFailed,
} from '@cairn/toolkit';
import type { Result } from '../../framework/command.ts';
import { summarizeErrors, transactionLine } from '../../terminal/present.ts';
import type { Terminal } from '../../terminal/terminal.ts';

/** Returns the channel's files in the order of their first blocks. */
function listFiles(directory: string, channel: string): string[] {
  return listFileStems(directory, '.block')
    .map((stem) => /^(.*)-abandoned-(\d+)-[0-9a-f]+$/.exec(stem))
    .filter((match): match is RegExpExecArray => match?.[1] === channel)
    .sort((one, other) => Number(one[2]) - Number(other[2]))
    .map(([stem]) => join(directory, `${stem}.block`));
}

/** Yields each block, or why it is unreadable. Nothing can be located after a damaged header. */
function* readBlocks(bytes: Uint8Array): Generator<Block | string> {
  for (let offset = 0; offset < bytes.length;) {
    const header = decodeHeader(bytes.subarray(offset, offset + HEADER_BYTES));
    if (header instanceof LedgerError) return yield `from byte ${offset} on: ${header.message}`;
    const end = offset + BODY_OFFSET + header.bodyBytes;
    const block = decodeBlock(nodeCrypto, bytes.subarray(offset, end));
    if (block instanceof LedgerError) yield `in block ${header.number}: ${block.message}`;
    else if (equalBytes(rootOf(nodeCrypto, block), header.transactionsRoot)) yield block;
    else yield `in block ${header.number}: its transactions do not match its header`;
    offset = end;
  }
}

function formatBlock(block: Block, channel: string, asJson: boolean): string[] {
  const { number, kind, channelId, timestampMs, transactionCount } = block.header;
  if (asJson) {
    const naming = { channel: parseChannelName(channel), channelId, nameOf: () => null };
    return [JSON.stringify(jsonOfBlock(block, naming))];
  }
  const position = { block: number, timestamp: new Date(timestampMs).toISOString() };
  return Array.from({ length: transactionCount }, (_, index) => {
    const transaction = transactionAt(block.body, index);
    const payload = kind === 'config' ? Buffer.from('(configuration)') : transaction.payload;
    return transactionLine(transaction.id, { ...transaction, payload, ...position });
  });
}

export function printAbandoned(
  directory: string,
  { channel, json }: { readonly channel: string; readonly json: boolean },
  terminal: Terminal,
): Result {
  const files = listFiles(directory, channel);
  if (files.length === 0) {
    const fault = existsSync(directory)
      ? `has no abandoned blocks of ${channel}`
      : 'does not exist, or you may not read it';
    throw notFound(
      `${directory} ${fault}. Specify the directory "evidence" in an orderer's data directory.`,
    );
  }
  // An orderer that was interrupted can save a block in two files.
  const printed = new Set<string>();
  const faults: string[] = [];
  for (const file of files) {
    for (const block of readBlocks(readFileOrFail(file))) {
      if (typeof block === 'string') faults.push(`${file} is damaged ${block}.`);
      else if (printed.size < printed.add(toHex(block.hash)).size)
        terminal.print(formatBlock(block, channel, json).join('\n'));
    }
  }
  if (faults.length > 0) throw verificationFailed(summarizeErrors(faults));
  return {
    notes: [
      `Read ${formatCount(printed.size, 'abandoned block')} of ${channel}. Signatures were not verified. Resubmit the transactions that you need with their original ids. ${json ? 'Decode each payload from base64 first, because an id cannot be reused with other bytes.' : 'Add --json to get their exact bytes, in base64.'}`,
    ],
  };
}
