/**
 * `cairn prove`: the file that proves a transaction to anyone who has block 0, offline and years later.
 */

import type { ChannelClient } from '@cairn/client';
import { addHandovers } from '@cairn/client/verification';
import { nodeCrypto } from '@cairn/platform';
import { writeOutputFile } from '@cairn/toolkit';
import { proveWithWitness } from '@cairn/witness';
import { z } from 'zod';
import { defineCommand } from '../command.ts';
import { withConnection } from '../connection.ts';
import {
  channelOption,
  connectionOptions,
  httpAddress,
  option,
  stateOption,
  text,
} from '../options.ts';
import type { Terminal } from '../terminal.ts';
import { typedCommand } from '../typed-commands.ts';
import { genesisSourceOf, namingState, stateIn } from '../verify/given-file.ts';

/** How often witnesses look at a channel, unless told otherwise. */
const LOOK_MS = 10_000;

const schema = z.object({
  id: option(z.string().min(1), 'Id of the transaction', { positional: true }),
  channel: channelOption,
  out: text('Write the proof to this file'),
  witness: option(
    httpAddress.optional(),
    'Address of a "cairn witness" whose signature the proof contains, too',
  ),
  state: stateOption,
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

export const proveCommand = defineCommand({
  name: 'prove',
  summary: 'Get the proof that a transaction is in a channel',
  examples: [
    ['cairn prove order-17 -c mychannel --out order-17.tlog-proof', 'a file to keep or to send'],
    ['cairn prove order-17 -c mychannel', 'print it'],
    [
      'cairn prove order-17 -c mychannel --state mychannel.state --out order-17.tlog-proof',
      'for a reader who has this state of the channel',
    ],
    [
      'cairn verify --proof order-17.tlog-proof --genesis mychannel.genesis --state mychannel.state',
      'anyone verifies it, without a connection',
    ],
  ],
  schema,
  run: async (input, session) => {
    const state = stateIn(input.state);
    const { id, channel, out } = input;
    const proof = await withConnection(input, session, ({ client }) =>
      sayingWhatIsMissing(client.channel(channel), input, session.terminal, () =>
        prove(client.channel(channel), input, state),
      ),
    ).catch((error: unknown) => {
      throw namingState(error, input.state);
    });
    const json = { status: 200, channel, id, proof };
    if (out === undefined) return { json, text: proof.trimEnd() };
    writeOutputFile(out, new TextEncoder().encode(proof));
    return { json, notes: howToVerify({ ...input, out }, session.terminal) };
  },
});

async function prove(
  reader: ChannelClient,
  { id, witness, timeoutMs }: Input,
  state: string | undefined,
): Promise<string> {
  const proveOnce = () => reader.prove(id, { state });
  if (witness === undefined) return await proveOnce();
  const fetch = (request: string) => reader.readTree(request);
  const proof = await proveWithWitness({
    ...{ url: witness, prove: proveOnce, fetch },
    timeoutMs: timeoutMs + LOOK_MS,
  });
  if (state === undefined) return proof;
  // The checkpoint of the witness is newer than the state.
  const { bytes: genesis } = await reader.block(0);
  return await addHandovers(proof, { genesis, state, fetch, crypto: nodeCrypto });
}

/** A block is certified some 50 ms after its receipt, unless too few voters run. */
const USUAL_MS = 2_000;

async function sayingWhatIsMissing<T>(
  reader: ChannelClient,
  { id, witness }: Input,
  terminal: Terminal,
  work: () => Promise<T>,
): Promise<T> {
  let isDone = false;
  const explainWait = async (): Promise<void> => {
    const { block } = await reader.transaction(id);
    if (isDone || block === undefined) return;
    const signer = witness === undefined ? 'a majority of the voters' : 'the witness';
    terminal.note(`${id} is in block ${block}. Waiting until ${signer} has signed the block.`);
  };
  const timer = setTimeout(() => void explainWait().catch(() => {}), USUAL_MS);
  try {
    return await work();
  } finally {
    isDone = true;
    clearTimeout(timer);
  }
}

function howToVerify(
  { dir, channel, id, out, state }: Input & { readonly out: string },
  terminal: Terminal,
): string[] {
  const typed = (command: string): string => `  ${typedCommand(terminal, command)}`;
  const { file, command } = genesisSourceOf(dir, channel);
  const verify = `cairn verify --proof ${out} --genesis ${file}`;
  const writeGenesis = command === null ? [] : [typed(command)];
  const done = `The proof of ${id} is in ${out}.`;
  if (state !== undefined) {
    return [
      `${done} With block 0 and this state, anyone verifies it offline:`,
      ...writeGenesis,
      typed(`${verify} --state ${state}`),
    ];
  }
  return [
    `${done} Anyone verifies it offline, with block 0 of the channel:`,
    ...writeGenesis,
    typed(verify),
    'If signing keys of orderers were ever replaced, add a state, so that the old keys can forge nothing:',
    typed(`cairn channel info -c ${channel} --state > ${channel}.state`),
    typed(`${verify} --state ${channel}.state`),
  ];
}
