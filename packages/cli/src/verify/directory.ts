/** `cairn verify --data`: audits the data directory of a stopped orderer, and reports the result. */
import { formatCount, verificationFailed } from '@cairn/toolkit';
import type { Result, Session } from '../command.ts';
import { tick } from '../present.ts';
import { withProgress } from '../progress.ts';
import { failureOf } from './faults.ts';

export async function verifyData(directory: string, { terminal }: Session): Promise<Result> {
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
  const text = channels.map(({ channel, height, elsewhere: pruned }) => {
    const verified = `${tick} ${channel}: ${formatCount(height - pruned, 'block')} verified from the bytes on disk`;
    if (pruned === 0) return verified;
    return `${verified}, ${pruned} older ones by their hashes: their bytes are in an archive`;
  });
  return { json, text };
}
