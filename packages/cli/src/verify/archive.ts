/**
 * `cairn verify --archive`: verifies an archive against the genesis block. `cairn follow --archive`
 * opens an archive and reports its faults in the same way.
 */

import { type ArchiveAudit, type AuditOptions, auditArchive, locateArchive } from '@cairn/archiver';
import { formatCount, verificationFailed } from '@cairn/toolkit';
import type { Result, Session } from '../framework/command.ts';
import { readTrust } from '../given-file.ts';
import { recoveryLines, summarizeErrors, tick } from '../terminal/present.ts';
import { withProgress } from '../terminal/progress.ts';
import { type ProofInput, readProofForArchive } from './proof.ts';
import { withSignatureLookahead } from './signature-lookahead.ts';

export interface ArchiveInput extends ProofInput {
  readonly complete: boolean;
  readonly proof?: string | undefined;
}

export interface OpenArchive extends AuditOptions {
  /** The transaction that `--proof` requires. */
  readonly proof: { readonly id: string; readonly block: number; readonly index: number } | null;
}

/** `address` is a directory or a URL. */
export async function openArchive(
  address: string,
  input: ArchiveInput,
  signal: AbortSignal,
): Promise<OpenArchive> {
  const { genesis, state } = readTrust(input, 'An archive is verified against the genesis block.');
  const proof =
    input.proof === undefined
      ? null
      : readProofForArchive(input.proof, genesis.bytes, state, input);
  const complete = input.complete || proof !== null;
  const located = await locateArchive(address, genesis, signal);
  return { ...located, genesis, state, complete, proof, proved: proof?.checkpoint, signal };
}

export async function verifyArchiveAt(
  address: string,
  input: ArchiveInput,
  { terminal, signal }: Session,
): Promise<Result> {
  const archive = await openArchive(address, input, signal);
  const { channel } = archive.genesis;
  const audit = await withProgress(terminal, `verifying ${channel}`, 0, (progress) =>
    withSignatureLookahead((lookahead) => auditArchive({ ...archive, lookahead, progress })),
  );
  const recoveries = recoveryLines(audit.recoveries);
  const failure = toAuditError(audit, archive);
  if (failure !== null) return { json: audit, notes: recoveries, failure };
  const text = [
    `${tick} ${channel}: ${formatCount(audit.verified, 'block')} verified from the files of the archive.`,
    ...recoveries,
    ...describeCoverage(audit, archive),
  ];
  return { json: audit, text };
}

/** Describes what an audit without faults has shown, and what it has not. */
export function describeCoverage(audit: ArchiveAudit, { proof }: OpenArchive): string[] {
  const { completeTo, recoveries } = audit;
  const text = describeOmissions(audit);
  if (proof !== null) {
    text.push(
      `${tick} The archive contains ${proof.id} in block ${proof.block}, and has the same history as the proof.`,
    );
  }
  if (completeTo !== undefined) {
    const subject = recoveries
      ? 'Except for any events that a recovery lost, the trail'
      : 'The trail';
    text.push(
      `${tick} ${subject} is complete up to block ${completeTo.number}, dated ${completeTo.timestamp}. Nothing later is covered.`,
    );
  }
  return text;
}

/** Returns null if the archive passed the audit. */
export function toAuditError(
  { channel, certified, verified, faults }: ArchiveAudit,
  { source, checkpointFile }: AuditOptions,
): Error | null {
  if (faults.length > 0) {
    const shown = summarizeErrors(faults.map(({ file, message }) => `${file}: ${message}.`));
    const command = `cairn archive -c ${channel} --to DIRECTORY --once --check`;
    const advice = faults.some(({ file }) => source.wasDenied?.(file))
      ? 'First check that the server and its user can read all of the files.'
      : `To repair the archive, run "${command}" on the machine that writes it.`;
    const conversion = Buffer.from(checkpointFile).includes('\r\n')
      ? ' This copy has converted line endings, which can damage binary files, so try a copy in binary mode.'
      : '';
    return verificationFailed(`${shown}${conversion} ${advice}`);
  }
  if (verified > 0) return null;
  const sentence = `The archive has no blocks of ${channel}, although its checkpoint covers ${formatCount(certified, 'block')}.`;
  const advice = `While the channel exists, you can archive the latest blocks with "cairn archive -c ${channel} --to DIRECTORY --once".`;
  return verificationFailed(`${sentence} ${advice}`);
}

/** Lists the blocks that are known to exist, but that an archive without faults does not have. */
function describeOmissions({ certified, verified, trusted }: ArchiveAudit): string[] {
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
