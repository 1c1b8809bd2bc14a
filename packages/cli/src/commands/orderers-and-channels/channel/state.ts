/**
 * `cairn channel info --state`: prints the trusted state that verifiers, light clients and
 * witnesses start from. Each new state must extend the state that is saved next to the genesis
 * block. The saved file is replaced only if the voters of the new state could be authenticated.
 */

import { existsSync } from 'node:fs';
import type { FoundState } from '@cairn/client';
import { type ClusterDirectory, type Connection, publicKeyOf } from '@cairn/cluster';
import { parseEditedJson } from '@cairn/platform/edited-json';
import { writeFile } from '@cairn/platform/files';
import { formatRange, readTextOrFail, retryOnCode, verificationFailed } from '@cairn/toolkit';
import type { Result, Session } from '../../../framework/command.ts';
import { withConnection } from '../../../framework/connection.ts';
import { readGenesis } from '../../../given-file.ts';
import { columns } from '../../../terminal/present.ts';
import { type ChannelInput, channelIn } from './config.ts';

const NOT_CURRENT_WARNING =
  'This state may omit the newest blocks, because the orderers did not confirm them in time. Run the command again, or see `cairn status`.';

export async function showState(input: ChannelInput, session: Session): Promise<Result> {
  const name = channelIn(input);
  return await withConnection(input, session, async (connection) => {
    const { found, file } = await findCurrentState(connection, name);
    if (file !== null && found.isProved) writeFile(file, `${found.state}\n`);
    const notes = found.lost === null ? [] : [lossText(found.lost)];
    if (!found.isCurrent) notes.push(NOT_CURRENT_WARNING);
    if (!found.isProved) notes.push(...keyComparisonAdvice(found, 'state', file));
    // The state is already JSON, so the output is the same with --json.
    for (const note of notes) session.terminal.note(note);
    session.terminal.print(found.state);
    return {};
  });
}

/** `file` is where the state belongs, or null if it is not stored on this machine. */
export async function findCurrentState(connection: Connection, name: string) {
  const { client, cluster, clusterDir, patient } = connection;
  const genesisFile = clusterDir.genesis(name);
  const known = existsSync(genesisFile) ? readGenesis(genesisFile) : null;
  // A different cluster may have a channel with the same name.
  const isOwn =
    known !== null &&
    (cluster !== null || (await client.channel(name).info()).channelId === known.channelId);
  const channel = client.channel(name, isOwn ? { genesis: known.bytes } : {});
  const before = isOwn ? readSavedState(clusterDir, name, known.channelId) : null;
  // After a start or a recovery, the voters need a moment to sign the first checkpoint.
  const found = await retryOnCode('NOT_CERTIFIED', patient.timeoutMs, () =>
    channel.findState(before),
  );
  const isProved = found.isProved || areOwnKeys(clusterDir, found);
  return { found: { ...found, isProved }, file: isOwn ? clusterDir.state(name) : null };
}

/**
 * Returns the saved trusted state. Returns null if a shell redirect has just truncated the state
 * file, or if the file belongs to an earlier ledger with the same name.
 */
function readSavedState(
  clusterDir: ClusterDirectory,
  name: string,
  channelId: string,
): string | null {
  const file = clusterDir.state(name);
  const text = existsSync(file) ? readTextOrFail(file).trim() : '';
  if (!text.includes(channelId)) return null;
  try {
    return JSON.stringify(parseEditedJson(text));
  } catch (error) {
    const { message } = error as SyntaxError;
    const sentence = `${file} ${message}. Delete the file to rebuild the state from the genesis block.`;
    throw verificationFailed(sentence);
  }
}

/** A local cluster has the orderers' seeds, so their keys can be compared directly. */
function areOwnKeys(clusterDir: ClusterDirectory, { voters }: FoundState): boolean {
  return voters.every(({ name, key }) => {
    const seed = clusterDir.signingSeed(name);
    return existsSync(seed) && publicKeyOf(seed) === key;
  });
}

const lossText = ([first, last]: readonly [first: number, last: number]): string =>
  `A recovery lost ${formatRange('block', first, last)} of the previous state. The new state rejects proofs of the lost blocks.`;

/**
 * Returns instructions for checking the keys by hand. `file` is where to save the state afterward,
 * or null if it is not stored on this machine.
 */
export function keyComparisonAdvice(
  { voters }: FoundState,
  printed: string,
  file: string | null,
): string[] {
  const next = ` If they all match, save the state as ${file} so that later states build on it.`;
  return [
    'These voters are not backed by a handover or by administrator approval. Compare their keys with the keys of the orderers:',
    columns(voters.map(({ name, key }) => [`  ${name}`, key])),
    `If a key differs, do not use this ${printed}.${file === null ? '' : next}`,
  ];
}
