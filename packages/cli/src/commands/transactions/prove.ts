/**
 * `cairn prove`: writes a transaction proof that anyone with the genesis block can verify offline,
 * even years later.
 */

import type { ChannelClient } from '@cairn/client';
import { addHandovers } from '@cairn/client/internal';
import { nodeCrypto } from '@cairn/platform';
import { writeOutput } from '@cairn/platform/files';
import { proveWithWitness } from '@cairn/witness';
import { z } from 'zod';
import { defineCommand } from '../../framework/command.ts';
import { withConnection } from '../../framework/connection.ts';
import {
  argument,
  channelOption,
  connectionOptions,
  httpAddress,
  option,
  stateOption,
  text,
} from '../../framework/options.ts';
import { typedCommand } from '../../framework/typed-commands.ts';
import { genesisSourceOf, readStateFile, withStateFileName } from '../../given-file.ts';
import type { Terminal } from '../../terminal/terminal.ts';

/** The default interval at which a witness polls a channel. */
const WITNESS_INTERVAL_MS = 10_000;

const schema = z.object({
  id: argument(z.string().min(1), 'Transaction id'),
  channel: channelOption,
  out: text('Write the proof to this file', { valueName: 'FILE' }),
  witness: option(
    httpAddress.optional(),
    'Include the signature of the "cairn witness" at this URL',
    { valueName: 'URL' },
  ),
  state: stateOption,
  ...connectionOptions,
});

type Input = z.output<typeof schema>;

export const proveCommand = defineCommand({
  name: 'prove',
  summary: 'Get the proof that a transaction is in a channel',
  examples: {
    'cairn prove payment-17 -c mychannel --out payment-17.tlog-proof': 'write the proof to a file',
    'cairn prove payment-17 -c mychannel': 'print the proof',
    'cairn prove payment-17 -c mychannel --state mychannel.state --out payment-17.tlog-proof':
      'write a proof for a verifier that has this trusted state',
    'cairn verify --proof payment-17.tlog-proof --genesis mychannel.genesis --state mychannel.state':
      'verify the proof offline',
  },
  schema,
  run: async (input, session) => {
    const state = readStateFile(input.state);
    const { id, channel, out } = input;
    const proof = await withConnection(input, session, ({ client }) => {
      const cancelNotice = scheduleWaitNotice(client.channel(channel), input, session.terminal);
      return prove(client.channel(channel), input, state).finally(cancelNotice);
    }).catch((error: unknown) => {
      throw withStateFileName(error, input.state);
    });
    const json = { status: 200, channel, id, proof };
    if (out === undefined) return { json, text: proof.trimEnd() };
    writeOutput(out, proof);
    return { json, notes: howToVerify(input, session.terminal) };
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
  const options = { url: witness, timeoutMs: timeoutMs + WITNESS_INTERVAL_MS };
  const proof = await proveWithWitness({ ...options, prove: proveOnce, fetch });
  if (state === undefined) return proof;
  // The witness's checkpoint is newer than the trusted state, so add the proofs of the voter
  // changes (handovers) between that state and the checkpoint.
  const { bytes: genesis } = await reader.block(0);
  return await addHandovers(proof, { genesis, state, fetch, crypto: nodeCrypto });
}

/** A block is normally certified about 50 ms after its receipt, unless too few voters are up. */
const WAIT_NOTICE_MS = 2_000;

/** Explains a long wait for the proof. Returns a function that cancels the notice. */
function scheduleWaitNotice(
  reader: ChannelClient,
  { id, witness }: Input,
  terminal: Terminal,
): () => void {
  let isDone = false;
  const explainWait = async (): Promise<void> => {
    const { block } = await reader.transaction(id);
    if (isDone || block === undefined) return;
    const signer = witness === undefined ? 'a majority of the voters' : 'the witness';
    terminal.note(`${id} is in block ${block}. Waiting until ${signer} has signed the block.`);
  };
  const timer = setTimeout(() => void explainWait().catch(() => {}), WAIT_NOTICE_MS);
  return (): void => {
    isDone = true;
    clearTimeout(timer);
  };
}

function howToVerify({ dir, channel, id, out, state }: Input, terminal: Terminal): string[] {
  const typed = (command: string): string => `  ${typedCommand(terminal, command)}`;
  const { file, command } = genesisSourceOf(dir, channel);
  const verify = `cairn verify --proof ${out} --genesis ${file}`;
  const needed = state === undefined ? 'the genesis block' : 'the genesis block and this state';
  const lines = [
    `Wrote the proof of ${id} to ${out}. Anyone with ${needed} can verify it offline:`,
  ];
  if (command !== null) lines.push(typed(command));
  if (state !== undefined) return [...lines, typed(`${verify} --state ${state}`)];
  return [
    ...lines,
    typed(verify),
    'If any orderer key has ever been replaced, also pass a trusted state, so that old keys cannot forge a proof:',
    typed(`cairn channel info -c ${channel} --state > ${channel}.state`),
    typed(`${verify} --state ${channel}.state`),
  ];
}
