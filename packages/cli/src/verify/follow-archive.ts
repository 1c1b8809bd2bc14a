/**
 * `cairn follow --archive`: prints an archive in the formats of `cairn follow`. Each block is printed
 * from the bytes that were just verified, and memory does not grow with the archive.
 */

import { auditArchive } from '@cairn/archiver';
import type { VerifiedBlock } from '@cairn/client';
import { createVerifiedBlock } from '@cairn/client/internal';
import { type Block, type BlockHeader, type ChainState, nodeNameOf } from '@cairn/ledger';
import { exitCodes } from '@cairn/platform';
import { formatCount, usageError, verificationFailed } from '@cairn/toolkit';
import { type CommandSession, quoteForShell, type Result } from '../framework/command.ts';
import { withStateFileName } from '../given-file.ts';
import {
  type Bounds,
  ID_PREFIX,
  idOf,
  type Period,
  type Span,
  timeOf,
} from '../terminal/period.ts';
import { matchesKeyPrefix, type TrailOptions, TrailPrinter } from '../terminal/trail-printer.ts';
import {
  type ArchiveInput,
  describeCoverage,
  type OpenArchive,
  openArchive,
  toAuditError,
} from './archive.ts';
import { SignatureLookahead } from './signature-lookahead.ts';

export async function followArchive(
  address: string,
  input: ArchiveInput & TrailOptions,
  session: CommandSession,
): Promise<Result> {
  const { terminal, signal } = session;
  const lookahead = new SignatureLookahead();
  const printer = new TrailPrinter(session, input, lookahead.crypto);
  let last: BlockHeader | undefined;
  try {
    const archive = await openArchive(address, input, signal);
    const omissions = archive.complete ? new Omissions(input, archive.proof) : null;
    const read = async (block: Block, { channelId, config: { config } }: ChainState) => {
      signal.throwIfAborted();
      last = block.header;
      const nameOf = (nodeId: number) => nodeNameOf(config, nodeId);
      const naming = { channel: config.channel, channelId, nameOf };
      const verified = createVerifiedBlock(block, naming, true);
      const span = printer.printBlock(verified);
      omissions?.count(verified, span);
      await terminal.drain(signal);
    };
    // If the reader leaves early, completeness has not been checked.
    terminal.endWithReader(archive.complete ? exitCodes.interrupted : exitCodes.done);
    const audit = await auditArchive({ ...archive, lookahead, read });
    const failure = toAuditError(audit, archive) ?? toIdError(printer.period, last!, input);
    if (failure !== null) return { failure };
    printer.end();
    const shortfall = describeShortfall(last!, input);
    if (shortfall !== null && archive.complete) return { failure: verificationFailed(shortfall) };
    for (const line of describeCoverage(audit, archive)) terminal.note(line);
    for (const line of omissions?.describe() ?? []) terminal.note(line);
    if (shortfall !== null) terminal.note(shortfall);
    return {};
  } catch (error) {
    if (signal.aborted) return { exitCode: exitCodes.interrupted };
    throw withStateFileName(error, input.state);
  } finally {
    await lookahead.close();
  }
}

/**
 * Counts the transactions that a time range excludes. The check marks describe the archive, so a reader
 * would otherwise assume that the output has an event that was ordered just after the period's end.
 */
class Omissions {
  readonly #options: TrailOptions;
  readonly #proof: OpenArchive['proof'];
  #earlyCount = 0;
  #lateCount = 0;

  constructor(options: TrailOptions, proof: OpenArchive['proof']) {
    this.#options = options;
    this.#proof = proof;
  }

  count(block: VerifiedBlock, { start, end }: Span): void {
    const { since, until, keyPrefix } = this.#options;
    const isEarly = since instanceof Date && start > 0;
    const isLate = until instanceof Date && end === 0;
    const proof = this.#proof;
    if (!(isEarly || isLate) || block.kind !== 'data') return;
    if (proof !== null && block.number > proof.block) return;
    const { length } = block.transactions
      .slice(0, block.number === proof?.block ? proof.index : undefined)
      .filter(({ id }) => matchesKeyPrefix(id, keyPrefix));
    if (isEarly) this.#earlyCount += length;
    else this.#lateCount += length;
  }

  describe(): string[] {
    const id = this.#proof?.id;
    const omits = (count: number) =>
      `- The output omits ${formatCount(count, 'transaction')}${id === undefined ? '' : ` ordered before ${id}, but`} dated`;
    const lines: string[] = [];
    if (this.#earlyCount > 0) lines.push(`${omits(this.#earlyCount)} before --since.`);
    if (this.#lateCount > 0) {
      const bound = id === undefined ? `${ID_PREFIX}ID` : quoteForShell(ID_PREFIX + id);
      lines.push(
        `${omits(this.#lateCount)} at or after --until. To include delayed events, end the period at its closing event with --until ${bound}, and start the next period there.`,
      );
    }
    return lines;
  }
}

const describeEnd = ({ number, timestampMs }: BlockHeader): string =>
  `block ${number}, dated ${new Date(timestampMs).toISOString()}`;

/** Returns null unless a bound is an id that the archive lacks, or the two ids are in the wrong order. */
function toIdError(period: Period, last: BlockHeader, { since, until }: Bounds): Error | null {
  const [sinceId, untilId] = [idOf(since), idOf(until)];
  const missing = (flag: string, id: string) =>
    verificationFailed(
      `This period is incomplete: the archive has no transaction ${id}, which ${flag} specifies. The trail ends at ${describeEnd(last)}. Check the id, or get a later archive.`,
    );
  if (sinceId !== undefined && !period.hasStarted) return missing('--since', sinceId);
  if (untilId !== undefined && !period.isClosed) return missing('--until', untilId);
  if (!period.isReversed) return null;
  return usageError('--until must not be earlier in the ledger than --since.');
}

/** Returns null unless the archive ends before the period does. */
function describeShortfall(last: BlockHeader, { since, until }: Bounds): string | null {
  const bound = timeOf(until ?? since);
  if (bound === undefined || last.timestampMs >= bound.getTime()) return null;
  return `This period is incomplete: the trail ends before ${bound.toISOString()}, at ${describeEnd(last)}. Get an archive with a later block. On an idle channel, record a closing event first.`;
}
