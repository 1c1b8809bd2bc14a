/** `cairn fetch`: fetches and verifies a block or a transaction, as text, JSON or raw bytes. */

import {
  CairnError,
  type ChannelClient,
  type CommittedTransaction,
  KEY_PATTERN,
  type VerifiedBlock,
} from '@cairn/client';
import { jsonOfCommitted } from '@cairn/client/internal';
import { describeWriter, type KnownWriter } from '@cairn/cluster';
import { asHash, authorsOf, fromHex } from '@cairn/ledger';
import { getOrCreate, nodeCrypto } from '@cairn/platform';
import { writeOutput } from '@cairn/platform/files';
import { formatCount, nameSchema, notFound, usageError } from '@cairn/toolkit';
import { z } from 'zod';
import { defineCommand, type Result } from '../../framework/command.ts';
import { withConnection } from '../../framework/connection.ts';
import {
  argument,
  blockName,
  channelOption,
  connectionOptionNames,
  connectionOptions,
  option,
  text,
} from '../../framework/options.ts';
import { blockView, transactionView } from '../../terminal/present.ts';
import type { Terminal } from '../../terminal/terminal.ts';
import { WriterNames } from '../../terminal/writer-names.ts';
import { printAbandoned } from './abandoned-blocks.ts';

const SHOWN_TRANSACTIONS_MAX = 20;

const blockNameSchema = blockName('newest', 'oldest', 'config');

const schema = z.object({
  block: argument(
    z.string().min(1).optional(),
    'newest, oldest, config, a block number, or a transaction id',
    { words: ['newest', 'oldest', 'config'] },
  ),
  id: text('Fetch the transaction with this id, even if the id looks like a block number'),
  channel: channelOption,
  out: text(
    "Write the block's canonical bytes or the transaction's payload to this file; - for standard output",
    { valueName: 'FILE' },
  ),
  orderer: option(nameSchema.optional(), 'Request the block from this orderer only', {
    words: 'orderers',
    valueName: 'NAME',
  }),
  abandoned: text(
    'Print the abandoned blocks that an orderer has saved in this evidence directory, without the cluster',
    { valueName: 'DIR' },
  ),
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

type FetchTarget = { readonly block: z.output<typeof blockNameSchema> } | { readonly id: string };

function parseTarget({ block: given, id, orderer }: Input): FetchTarget {
  const fault = (text: string) => usageError(`${text} See "cairn fetch --help".`);
  const name = blockNameSchema.safeParse(given);
  if (name.success) return { block: name.data };
  const wanted = id ?? given;
  if (wanted === undefined) throw fault('<block> is missing.');
  if (id === undefined && /^-?[\d.]+$/.test(wanted)) {
    throw fault(`<block> ${name.error.issues[0]?.message}; use --id for a numeric transaction id.`);
  }
  if (orderer !== undefined) throw fault('--orderer applies only to blocks, not to transactions.');
  return { id: wanted };
}

async function find(channel: ChannelClient, id: string): Promise<CommittedTransaction> {
  const found = await channel.lookup(id);
  if (found !== null) return found;
  if (KEY_PATTERN.test(id) && (await channel.transaction(`${id}@1`)).state === 'committed') {
    const command = `cairn history ${id} -c ${channel.name}`;
    throw notFound(`${id} is a key, not a transaction id. To show its versions, run "${command}".`);
  }
  throw notFound(
    (await channel.transaction(id)).state === 'unknown'
      ? `${channel.name} has no transaction with the id ${id}, and that is not a block name either.`
      : `${id} is not committed yet: a majority of the orderers does not have it on disk.`,
  );
}

/** Applications often use numeric ids, such as invoice numbers, which look like block numbers. */
async function noteIfId(channel: ChannelClient, word: string, terminal: Terminal): Promise<void> {
  const found = await channel.transaction(word).catch(() => null);
  if (found?.state !== 'committed') return;
  const command = `cairn fetch --id ${word} -c ${channel.name}`;
  terminal.note(`${word} is a transaction id. To show it, run "${command}".`);
}

/** A fetched block or transaction, with the bytes for `--out` and the text and JSON to print. */
interface Output {
  readonly bytes: Uint8Array;
  readonly name: string;
  readonly certified: boolean;
  readonly json: () => unknown;
  readonly text: (width: number) => string;
}

/** Returns the known writers of a block, each with the indexes of the transactions that it signed. */
function writersIn(block: VerifiedBlock, names: WriterNames) {
  const channelId = asHash(fromHex(block.channelId));
  const indexes = new Map<KnownWriter, number[]>();
  for (const [index, transaction] of block.transactions.entries()) {
    const writer = names.writerOf({
      author: transaction.author,
      get authorVerified() {
        return authorsOf(nodeCrypto).isSigned(transaction, channelId);
      },
    });
    if (writer !== undefined) getOrCreate(indexes, writer, () => []).push(index);
  }
  return [...indexes].map(([writer, transactions]) => ({ ...writer, transactions }));
}

const blockOutput = (found: VerifiedBlock, names: WriterNames): Output => ({
  bytes: found.bytes,
  certified: found.certified,
  name: `Block ${found.number}`,
  json: () => {
    const writers = writersIn(found, names);
    return {
      status: 200,
      block: found,
      certified: found.certified,
      ...(writers.length > 0 && { writers }),
    };
  },
  text: (width) => {
    const writers = writersIn(found, names).map(
      (each) => [describeWriter(each), each.transactions] as const,
    );
    return blockView(found, SHOWN_TRANSACTIONS_MAX, width, writers);
  },
});

const transactionOutput = (
  found: CommittedTransaction,
  channel: string,
  names: WriterNames,
): Output => ({
  bytes: found.payload,
  certified: found.certified,
  name: `The payload of ${found.id}`,
  json: () => ({
    status: 200,
    transaction: { channel, ...jsonOfCommitted(found), writer: names.writerOf(found) },
  }),
  text: () => {
    const writer = names.writerOf(found);
    return transactionView(found, { ...found, channel }, writer && describeWriter(writer));
  },
});

export const fetchCommand = defineCommand({
  name: 'fetch',
  summary: 'Fetch and verify a block or a transaction',
  examples: {
    'cairn fetch newest -c mychannel': 'show the latest block as a table',
    'cairn fetch payment-17 -c mychannel': 'show a transaction and its time; numeric ids need --id',
    'cairn fetch 42 -c mychannel --json': 'print block 42 as JSON',
    'cairn fetch config -c mychannel --out config.block': 'save the canonical bytes to a file',
    'cairn fetch --abandoned cluster/data/orderer1/evidence -c mychannel':
      'list the transactions that a recovery abandoned',
  },
  schema,
  modes: {
    '--abandoned': [],
    '--id': ['out', ...connectionOptionNames],
    '<block>': ['orderer', 'out', ...connectionOptionNames],
  },
  run: async (input, session): Promise<Result> => {
    const { terminal } = session;
    const { out, orderer } = input;
    if (input.abandoned !== undefined) return printAbandoned(input.abandoned, input, terminal);
    const wanted = parseTarget(input);
    if (out === '-' && terminal.liveOutput) {
      throw usageError(
        'Cannot write binary data to a terminal. Pass a file name to --out, or use a pipe.',
      );
    }
    const names = new WriterNames(session.clusterDir, terminal);
    const shown = await withConnection(input, session, async (connection) => {
      const channel = connection.client.channel(input.channel);
      if ('id' in wanted)
        return transactionOutput(await find(channel, wanted.id), input.channel, names);
      if (orderer !== undefined)
        return blockOutput(await channel.blockOf(orderer, wanted.block), names);
      const block = await channel.block(wanted.block).catch(async (error: unknown) => {
        const isMissing = error instanceof CairnError && error.code === 'BLOCK_NOT_FOUND';
        if (isMissing) await noteIfId(channel, String(input.block), terminal);
        throw error;
      });
      return blockOutput(block, names);
    });
    const { bytes, name, certified } = shown;
    const caveat =
      'This block is not known to be certified by a majority of the voters. It may be new, or the channel may have been recovered.';
    const notes = certified ? [] : [caveat];
    if (out === '-') {
      terminal.printBytes(bytes);
      return { notes };
    }
    // Naming the writers checks their signatures, so build only the format that is printed.
    const json = input.json ? shown.json() : undefined;
    if (out === undefined)
      return input.json ? { json } : { text: shown.text(terminal.columns), notes };
    writeOutput(out, bytes);
    const written = `${name} (${formatCount(bytes.length, 'byte')}, verified) written to ${out}.`;
    return { json, notes: [...notes, written] };
  },
});
