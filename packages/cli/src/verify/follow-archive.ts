/**
 * `cairn follow --archive`: prints an archive in the formats of `cairn follow`. Each block is printed
 * from the bytes that were just verified, and only one block is in memory at a time.
 */

import { auditArchive } from '@cairn/archiver';
import { createVerifiedBlock } from '@cairn/client/internal';
import { type Block, type BlockHeader, type ChainState, nodeNameOf } from '@cairn/ledger';
import { exitCodes } from '@cairn/platform';
import { verificationFailed } from '@cairn/toolkit';
import type { Result, Session } from '../framework/command.ts';
import { withStateFileName } from '../given-file.ts';
import { type TrailOptions, TrailPrinter } from '../terminal/trail-printer.ts';
import { type ArchiveInput, describeCoverage, openArchive, toAuditError } from './archive.ts';

export async function followArchive(
  address: string,
  input: ArchiveInput & TrailOptions,
  { terminal, signal }: Session,
): Promise<Result> {
  const printer = new TrailPrinter(terminal, input);
  let last: BlockHeader | undefined;
  const read = async (block: Block, { channelId, config: { config } }: ChainState) => {
    signal.throwIfAborted();
    last = block.header;
    const nameOf = (nodeId: number) => nodeNameOf(config, nodeId);
    const naming = { channel: config.channel, channelId, nameOf };
    printer.printBlock(createVerifiedBlock(block, naming, true));
    await terminal.drain(signal);
  };
  try {
    const archive = await openArchive(address, input, signal);
    // If the reader leaves early, completeness has not been checked.
    terminal.endWithReader(archive.complete ? exitCodes.interrupted : exitCodes.done);
    const audit = await auditArchive({ ...archive, read });
    const failure = toAuditError(audit, archive);
    if (failure !== null) return { failure };
    printer.end();
    const shortfall = describeShortfall(last!, input);
    if (shortfall !== null && archive.complete) return { failure: verificationFailed(shortfall) };
    for (const line of describeCoverage(audit, archive)) terminal.note(line);
    if (shortfall !== null) terminal.note(shortfall);
    return {};
  } catch (error) {
    if (signal.aborted) return { exitCode: exitCodes.interrupted };
    throw withStateFileName(error, input.state);
  }
}

/** Returns null unless the archive ends before the period does. */
function describeShortfall(last: BlockHeader, { since, until }: TrailOptions): string | null {
  const bound = until ?? since;
  if (bound === undefined || last.timestampMs >= bound.getTime()) return null;
  const end = `block ${last.number}, dated ${new Date(last.timestampMs).toISOString()}`;
  return `This period is incomplete: the trail ends before ${bound.toISOString()}, at ${end}. Get an archive with a later block. On an idle channel, record a closing event first.`;
}
