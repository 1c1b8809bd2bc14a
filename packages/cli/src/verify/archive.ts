/** `cairn verify --archive`: what an archive shows to anyone who has block 0. */

import { auditArchive, directorySource, httpSource, UNREADABLE } from '@cairn/archiver';
import { formatCount, usageError, verificationFailed } from '@cairn/toolkit';
import type { Result, Session } from '../command.ts';
import { firstOf, tick } from '../present.ts';
import { withProgress } from '../progress.ts';
import { namingState, readGenesis, stateIn } from './given-file.ts';

export interface ArchiveInput {
  readonly genesis?: string | undefined;
  readonly state?: string | undefined;
}

/** `address`: what `cairn archive --to` names, or where a web server serves it. */
export async function judgeArchive(
  address: string,
  input: ArchiveInput,
  { terminal, signal }: Session,
): Promise<Result> {
  if (input.genesis === undefined) {
    throw usageError('--genesis is missing: an archive is verified from block 0.');
  }
  const genesis = readGenesis(input.genesis);
  const state = stateIn(input.state);
  const isUrl = /^https?:\/\//.test(address);
  const place = `${address.replace(/\/+$/, '')}/${genesis.channelId}`;
  const source = isUrl ? httpSource(place, signal) : directorySource(place);
  const audit = await withProgress(terminal, `verifying ${genesis.channel}`, 0, (progress) =>
    auditArchive({ source, genesis, state, signal, progress }),
  ).catch((error: unknown) => {
    throw namingState(error, input.state);
  });
  const { channel, certified, verified, faults } = audit;
  if (faults.length > 0) {
    const shown = firstOf(faults.map(({ file, message }) => `${file}: ${message}.`));
    const command = `cairn archive -c ${channel} --to DIRECTORY --once --check`;
    const isClosed = faults.some(({ message }) => message.startsWith(UNREADABLE));
    const advice = isClosed
      ? 'See first whether the server and its user may read all files.'
      : `Run "${command}" where the archive is written.`;
    return { json: audit, failure: verificationFailed(`${shown} ${advice}`) };
  }
  if (verified === 0) {
    const sentence = `The archive has no block of ${channel}, but a checkpoint over ${formatCount(certified, 'block')}.`;
    const advice = `"cairn archive -c ${channel} --to DIRECTORY --once" copies the newest ones, too, as long as the channel exists.`;
    return { json: audit, failure: verificationFailed(`${sentence} ${advice}`) };
  }
  const text = [
    `${tick} ${channel}: ${formatCount(verified, 'block')} verified from the files of the archive.`,
  ];
  if (verified < certified) {
    text.push(
      `- Without the newest ${formatCount(certified - verified, 'block')} of its checkpoint: they come when their file is full, or with --once.`,
    );
  }
  return { json: audit, text };
}
