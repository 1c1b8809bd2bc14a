/**
 * `cairn verify --archive`: verifies an archive against the genesis block. `cairn follow --archive`
 * opens an archive and reports its faults in the same way.
 */

import {
  type ArchiveAudit,
  type AuditOptions,
  auditArchive,
  directorySource,
  httpSource,
} from '@cairn/archiver';
import { formatCount, verificationFailed } from '@cairn/toolkit';
import type { Result, Session } from '../framework/command.ts';
import { readTrust, type TrustInput } from '../given-file.ts';
import { summarizeErrors, tick } from '../terminal/present.ts';
import { withProgress } from '../terminal/progress.ts';
import { type ProofInput, readProofForArchive } from './proof.ts';

interface ArchiveInput extends ProofInput {
  readonly complete: boolean;
  readonly proof?: string | undefined;
}

/** `address` is the directory given to `cairn archive --to`, or the URL at which it is served. */
export function openArchive(address: string, input: TrustInput, signal: AbortSignal): AuditOptions {
  const { genesis, state } = readTrust(input, 'An archive is verified against the genesis block.');
  const isUrl = /^https?:\/\//.test(address);
  const location = `${address.replace(/\/+$/, '')}/${genesis.channelId}`;
  const source = isUrl ? httpSource(location, signal) : directorySource(location);
  return { source, genesis, state, signal };
}

export async function verifyArchiveAt(
  address: string,
  input: ArchiveInput,
  { terminal, signal }: Session,
): Promise<Result> {
  const archive = openArchive(address, input, signal);
  const { genesis, state } = archive;
  const proof =
    input.proof === undefined
      ? null
      : readProofForArchive(input.proof, genesis.bytes, state, input);
  const complete = input.complete || proof !== null;
  const audit = await withProgress(terminal, `verifying ${genesis.channel}`, 0, (progress) =>
    auditArchive({ ...archive, complete, proved: proof?.checkpoint, progress }),
  );
  const failure = toAuditError(audit, archive);
  if (failure !== null) return { json: audit, failure };
  const { channel, verified, completeTo } = audit;
  const text = [
    `${tick} ${channel}: ${formatCount(verified, 'block')} verified from the files of the archive.`,
    ...describeOmissions(audit),
  ];
  if (proof !== null) {
    text.push(
      `${tick} The archive contains ${proof.id} in block ${proof.block}, and has the same history as the proof.`,
    );
  }
  if (completeTo !== undefined) {
    text.push(
      `${tick} The trail is complete up to block ${completeTo.number}, dated ${completeTo.timestamp}. Nothing later is covered.`,
    );
  }
  return { json: audit, text };
}

/** Returns null if the archive passed the audit. */
export function toAuditError(
  { channel, certified, verified, faults }: ArchiveAudit,
  { source }: AuditOptions,
): Error | null {
  if (faults.length > 0) {
    const shown = summarizeErrors(faults.map(({ file, message }) => `${file}: ${message}.`));
    const command = `cairn archive -c ${channel} --to DIRECTORY --once --check`;
    const advice = faults.some(({ file }) => source.wasDenied?.(file))
      ? 'First check that the server and its user can read all of the files.'
      : `To repair the archive, run "${command}" on the machine that writes it.`;
    return verificationFailed(`${shown} ${advice}`);
  }
  if (verified > 0) return null;
  const sentence = `The archive has no blocks of ${channel}, although its checkpoint covers ${formatCount(certified, 'block')}.`;
  const advice = `While the channel exists, you can archive the latest blocks with "cairn archive -c ${channel} --to DIRECTORY --once".`;
  return verificationFailed(`${sentence} ${advice}`);
}

/** Lists the blocks that are known to exist, but that an archive without faults does not have. */
export function describeOmissions({ certified, verified, trusted }: ArchiveAudit): string[] {
  const lines: string[] = [];
  if (verified < certified) {
    lines.push(
      `- Not archived yet: the latest ${formatCount(certified - verified, 'block')} of the checkpoint. Blocks are written when their file is full, or with --once.`,
    );
  }
  if (trusted !== undefined) {
    lines.push(
      `- The archive ends ${formatCount(trusted - certified, 'block')} before the trusted state, so only its signatures were checked, not that it has the same history.`,
    );
  }
  return lines;
}
