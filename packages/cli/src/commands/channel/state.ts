/**
 * `cairn channel info --state`: what verifiers, light clients and witnesses begin with. The next
 * state continues the one beside block 0, which only a proved one replaces.
 */
import { existsSync } from 'node:fs';
import type { FoundState } from '@cairn/client';
import { type ClusterDirectory, publicKeyOf } from '@cairn/cluster';
import { parseEditedJson } from '@cairn/ledger';
import {
  formatRange,
  readTextOrFail,
  verificationFailed,
  writeFileAtomically,
} from '@cairn/toolkit';
import type { Result, Session } from '../../command.ts';
import { withConnection } from '../../connection.ts';
import { columns } from '../../present.ts';
import { readGenesis } from '../../verify/given-file.ts';
import { type ChannelInput, channelIn } from './config.ts';

export async function showState(input: ChannelInput, session: Session): Promise<Result> {
  const name = channelIn(input);
  return await withConnection(input, session, async ({ client, cluster, clusterDir }) => {
    const genesisFile = clusterDir.genesis(name);
    const known = existsSync(genesisFile) ? readGenesis(genesisFile) : null;
    // Another cluster may have a channel with this name.
    const isOwn =
      known !== null &&
      (cluster !== null || (await client.channel(name).info()).channelId === known.channelId);
    const channel = client.channel(name, isOwn ? { genesis: known.bytes } : {});
    const before = isOwn ? stateBefore(clusterDir, name, known.channelId) : null;
    const found = await channel.findState(before);
    const isProved = found.isProved || areOwnKeys(clusterDir, found);
    if (isOwn && isProved) writeFileAtomically(clusterDir.state(name), `${found.state}\n`);
    const notes = found.lost === null ? [] : [lossText(found.lost)];
    if (!isProved) notes.push(...comparison(found, isOwn ? clusterDir.state(name) : null));
    // Also with --json: it is JSON.
    for (const note of notes) session.terminal.note(note);
    session.terminal.print(found.state);
    return {};
  });
}

/** Null for a file that the shell has just emptied, and for a ledger that had the name before. */
function stateBefore(clusterDir: ClusterDirectory, name: string, channelId: string): string | null {
  const file = clusterDir.state(name);
  const text = existsSync(file) ? readTextOrFail(file).trim() : '';
  if (!text.includes(channelId)) return null;
  try {
    return JSON.stringify(parseEditedJson(text));
  } catch (error) {
    const { message } = error as SyntaxError;
    const sentence = `${file} ${message}. Remove it: the next state then begins with block 0.`;
    throw verificationFailed(sentence);
  }
}

/** In a local cluster, the keys of the orderers are at hand. */
function areOwnKeys(clusterDir: ClusterDirectory, { voters }: FoundState): boolean {
  return voters.every(({ name, key }) => {
    const seed = clusterDir.signingSeed(name);
    return existsSync(seed) && publicKeyOf(seed) === key;
  });
}

const lossText = ([first, last]: readonly [first: number, last: number]): string =>
  `A recovery has lost ${formatRange('block', first, last)} of the state before. The new state refuses proofs of what was lost.`;

/** `file`: where the state belongs once the keys were compared; null if it is not kept here. */
function comparison({ voters }: FoundState, file: string | null): string[] {
  const next =
    file === null ? '' : ` If all are right, write it to ${file}: the next one continues it.`;
  return [
    'No handover leads to the voters, and no administrators approved them. Compare their keys with those of the orderers:',
    columns(voters.map(({ name, key }) => [`  ${name}`, key])),
    `If a key differs, do not use this state.${next}`,
  ];
}
