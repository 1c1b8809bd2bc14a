/** `cairn verify --data`: audits the data directory of a stopped orderer, and reports the result. */

import { formatCount, verificationFailed } from '@cairn/toolkit';
import type { Result, Session } from '../framework/command.ts';
import { readGenesis, type TrustInput } from '../given-file.ts';
import { recoveryLines, tick } from '../terminal/present.ts';
import { withProgress } from '../terminal/progress.ts';
import { failureOf } from './faults.ts';

export async function verifyData(
  directory: string,
  input: TrustInput,
  { terminal }: Session,
): Promise<Result> {
  const genesis = input.genesis === undefined ? null : readGenesis(input.genesis);
  // Import lazily, so that other commands do not pay for loading LMDB.
  const { auditData } = await import('./data.ts');
  let noteAtMs = performance.now() + 10_000;
  const { channels, findings } = await withProgress(terminal, 'verifying', 0, (progress) =>
    auditData(directory, progress, (done, total) => {
      if (performance.now() < noteAtMs) return;
      noteAtMs = performance.now() + 10_000;
      terminal.note(`  checking pages: ${Math.floor((100 * done) / total)}%`);
    }),
  );
  const json = { directory, channels, findings };
  if (findings.length > 0) {
    const whereOf = ({ channel }: { readonly channel: string | null }): string =>
      channel === null ? directory : `${channel} in ${directory}`;
    return { json, failure: failureOf(findings, whereOf) };
  }
  if (channels.length === 0) {
    return { json, failure: verificationFailed(`${directory} holds no channel to verify.`) };
  }
  if (genesis !== null && !channels.some(({ channelId }) => channelId === genesis.channelId)) {
    const held = channels.map(({ channel, channelId }) => `${channel} (${channelId})`).join(', ');
    const message = `${input.genesis} is block 0 of ${genesis.channel} with channel id ${genesis.channelId}, but ${directory} does not hold that ledger. It holds ${held}.`;
    return { json, failure: verificationFailed(message) };
  }
  const text = channels.flatMap(({ channel, channelId, height, elsewhere: pruned, recoveries }) => {
    const verified = `${tick} ${channel}: ${formatCount(height - pruned, 'block')} verified from the bytes on disk`;
    const older = `, ${pruned} older ones by their hashes: their bytes are in an archive`;
    const basis =
      channelId === genesis?.channelId
        ? `matches ${input.genesis}`
        : 'was not compared with a genesis file';
    return [
      pruned === 0 ? verified : verified + older,
      `  The channel id ${channelId} ${basis}.`,
      ...recoveryLines(recoveries),
    ];
  });
  return { json, text };
}
