/** The errors for input that the importer rejects. */

import { TRANSACTION_BYTES_MAX } from '@cairn/ledger';
import { exitCodes } from '@cairn/platform';
import { CommandError, formatNumber } from '@cairn/toolkit';

export class InputError extends CommandError {
  /** The message without the guarantee that nothing was submitted, which a pipe cannot give. */
  readonly withoutGuarantee: string;

  constructor(fault: string, advice: string) {
    super('USAGE', exitCodes.usage, `${fault}. Nothing was submitted. ${advice}`);
    this.withoutGuarantee = `${fault}. ${advice}`;
  }
}

export const unreadable = (message: string): CommandError =>
  new CommandError('FILE_UNREADABLE', exitCodes.rejected, message);

/** A reader stops at the size limit, so it cannot tell whether the rest of the record is valid. */
export const tooLarge = (source: string, line: number, advice: string): CommandError =>
  unreadable(
    `${source} has a record that is too large: the record that starts on line ${line} has more than ${formatNumber(TRANSACTION_BYTES_MAX)} bytes, which no channel accepts. ${advice}`,
  );

/** `fault` describes the record, and is worded to follow "is not valid CSV:". */
export const malformed = (source: string, format: 'CSV' | 'JSON', fault: string): CommandError =>
  unreadable(
    `${source} is not valid ${format}: ${fault}. Fix it, or use --records lines to submit each line separately.`,
  );
