/** `cairn verify --archive`: verifies an archive against the genesis block. */

import { auditArchive, directorySource, httpSource } from '@cairn/archiver';
import { formatCount, verificationFailed } from '@cairn/toolkit';
import type { Result, Session } from '../framework/command.ts';
import { readTrust, type TrustInput } from '../given-file.ts';
import { summarizeErrors, tick } from '../terminal/present.ts';
import { withProgress } from '../terminal/progress.ts';

/** `address` is the directory given to `cairn archive --to`, or the URL at which it is served. */
export async function verifyArchiveAt(
  address: string,
  input: TrustInput,
  { terminal, signal }: Session,
): Promise<Result> {
  const reason = 'An archive is verified against the genesis block.';
  const { genesis, state } = readTrust(input, reason);
  const isUrl = /^https?:\/\//.test(address);
  const location = `${address.replace(/\/+$/, '')}/${genesis.channelId}`;
  const source = isUrl ? httpSource(location, signal) : directorySource(location);
  const audit = await withProgress(terminal, `verifying ${genesis.channel}`, 0, (progress) =>
    auditArchive({ source, genesis, state, signal, progress }),
  );
  const { channel, certified, verified, faults } = audit;
  if (faults.length > 0) {
    const shown = summarizeErrors(faults.map(({ file, message }) => `${file}: ${message}.`));
    const command = `cairn archive -c ${channel} --to DIRECTORY --once --check`;
    const advice = faults.some(({ file }) => source.wasDenied?.(file))
      ? 'First check that the server and its user can read all of the files.'
      : `To repair the archive, run "${command}" on the machine that writes it.`;
    return { json: audit, failure: verificationFailed(`${shown} ${advice}`) };
  }
  if (verified === 0) {
    const sentence = `The archive has no blocks of ${channel}, although its checkpoint covers ${formatCount(certified, 'block')}.`;
    const advice = `While the channel exists, you can archive the latest blocks with "cairn archive -c ${channel} --to DIRECTORY --once".`;
    return { json: audit, failure: verificationFailed(`${sentence} ${advice}`) };
  }
  const text = [
    `${tick} ${channel}: ${formatCount(verified, 'block')} verified from the files of the archive.`,
  ];
  if (verified < certified) {
    text.push(
      `- Not archived yet: the latest ${formatCount(certified - verified, 'block')} of the checkpoint. Blocks are written when their file is full, or with --once.`,
    );
  }
  if (audit.trusted !== undefined) {
    text.push(
      `- The archive ends ${formatCount(audit.trusted - certified, 'block')} before the trusted state, so only its signatures were checked, not that it has the same history.`,
    );
  }
  return { json: audit, text };
}
