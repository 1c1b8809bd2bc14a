/**
 * `cairn fetch`: one block by its number, or one transaction by its id, verified, for people, for programs, or as bytes.
 */
import { CairnError, type ChannelClient, type VerifiedBlock } from '@cairn/client';
import { jsonOfTransaction, type Transaction } from '@cairn/ledger';
import { nameSchema } from '@cairn/orderer/settings';
import {
  formatCount,
  notFound,
  usageError,
  verificationFailed,
  writeOutputFile,
} from '@cairn/toolkit';
import { z } from 'zod';
import { defineCommand, type Result } from '../command.ts';
import { withConnection } from '../connection.ts';
import { blockName, channelOption, connectionOptions, option, text } from '../options.ts';
import { blockView, transactionView } from '../present.ts';
import type { Terminal } from '../terminal.ts';

const SHOWN_TRANSACTIONS_MAX = 20;

const block = blockName('newest', 'oldest', 'config');

const schema = z.object({
  block: option(
    z.string().min(1).optional(),
    'newest, oldest, config or a number; or the id of a transaction',
    { words: ['newest', 'oldest', 'config'], positional: true },
  ),
  id: text('The id of a transaction, also if it reads like a block'),
  channel: channelOption,
  out: text(
    'Write the canonical bytes of the block, or the payload, to this file; - for standard output',
  ),
  orderer: option(nameSchema.optional(), 'Request the block from this orderer only', {
    words: 'orderers',
  }),
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

type Wanted = { readonly block: z.output<typeof block> } | { readonly id: string };

function wantedIn({ block: given, id, orderer }: Input): Wanted {
  const fault = (text: string) => usageError(`${text} See "cairn fetch --help".`);
  if (given !== undefined && id !== undefined) throw fault('Name a block or an --id, not both.');
  const name = block.safeParse(given);
  if (name.success) return { block: name.data };
  const wanted = id ?? given;
  if (wanted === undefined) throw fault('<block> is missing.');
  if (id === undefined && /^-?[\d.]+$/.test(wanted)) {
    throw fault(`<block> ${name.error.issues[0]?.message}; an id like this needs --id.`);
  }
  if (orderer !== undefined) throw fault('--orderer is for blocks, not for transactions.');
  return { id: wanted };
}

interface Found {
  readonly transaction: Transaction;
  readonly index: number;
  readonly block: VerifiedBlock;
}

async function find(channel: ChannelClient, id: string): Promise<Found> {
  const { state, block: number, index } = await channel.transaction(id);
  if (state === 'pending') {
    throw notFound(
      `${id} is not committed yet: a majority of the orderers does not have it on disk.`,
    );
  }
  if (number === undefined || index === undefined) {
    throw notFound(
      `${channel.name} has no transaction with the id ${id}, and no block of this name.`,
    );
  }
  const found = await channel.block(number);
  const transaction = found.transactions[index];
  if (transaction?.id === id) return { transaction, index, block: found };
  throw verificationFailed(
    `An orderer says that ${id} is in block ${number}, and it is not there.`,
  );
}

/** Shops use the numbers of their orders as ids, and such an id reads like a block. */
async function noteIfId(channel: ChannelClient, word: string, terminal: Terminal): Promise<void> {
  const found = await channel.transaction(word).catch(() => null);
  if (found?.state !== 'committed') return;
  const command = `cairn fetch --id ${word} -c ${channel.name}`;
  terminal.note(`${word} is the id of a transaction: "${command}" shows it.`);
}

/** What `--out` writes, and what is said otherwise. */
interface Shown {
  readonly bytes: Uint8Array;
  readonly name: string;
  readonly certified: boolean;
  readonly json: unknown;
  readonly text: (width: number) => string;
}

function shownBlock(found: VerifiedBlock): Shown {
  const { bytes, certified, number } = found;
  return {
    ...{ bytes, certified, name: `Block ${number}`, json: { status: 200, block: found } },
    text: (width) => blockView(found, SHOWN_TRANSACTIONS_MAX, width),
  };
}

function shownTransaction(found: Found): Shown {
  const { transaction, index, block } = found;
  const { channel, number, hash, timestamp, timestampMs, certified } = block;
  const { payload, id } = transaction;
  const place = { channel, block: number, index, blockHash: hash, timestamp, timestampMs };
  const json = { status: 200, transaction: { ...jsonOfTransaction(transaction), ...place } };
  return {
    ...{ bytes: payload, certified, name: `The payload of ${id}`, json },
    text: () => transactionView(transaction, place),
  };
}

export const fetchCommand = defineCommand({
  name: 'fetch',
  summary: 'Fetch one block, or one transaction by its id, and verify it',
  examples: [
    ['cairn fetch newest -c mychannel', 'the newest block, as a table'],
    ['cairn fetch order-17 -c mychannel', 'a transaction with its time; a number needs --id'],
    ['cairn fetch 42 -c mychannel --json', 'as JSON'],
    ['cairn fetch config -c mychannel --out config.block', 'save the canonical bytes to a file'],
  ],
  schema,
  run: async (input, session): Promise<Result> => {
    const { terminal } = session;
    const { out, orderer } = input;
    const wanted = wantedIn(input);
    if (out === '-' && terminal.liveOutput) {
      throw usageError(
        'Standard output is a terminal, which cannot show binary data: name a file with --out, or use a pipe.',
      );
    }
    const shown = await withConnection(input, session, async ({ client }) => {
      const channel = client.channel(input.channel);
      if ('id' in wanted) return shownTransaction(await find(channel, wanted.id));
      if (orderer !== undefined) return shownBlock(await channel.blockOf(orderer, wanted.block));
      return await channel.block(wanted.block).then(shownBlock, async (error: unknown) => {
        const isMissing = error instanceof CairnError && error.code === 'BLOCK_NOT_FOUND';
        if (isMissing) await noteIfId(channel, String(input.block), terminal);
        throw error;
      });
    });
    const { bytes, json, name, certified } = shown;
    const notes = certified
      ? []
      : [
          'No majority of the voters is known to have signed this block: it is new, or the channel was recovered.',
        ];
    if (out === '-') {
      terminal.printBytes(bytes);
      return { notes };
    }
    if (out === undefined) return { json, text: shown.text(terminal.columns), notes };
    writeOutputFile(out, bytes);
    const written = `${name} (${formatCount(bytes.length, 'byte')}, verified) written to ${out}.`;
    return { json, notes: [...notes, written] };
  },
});
