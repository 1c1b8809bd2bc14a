/** The error for input that the importer rejects. */
import { CommandError } from '@cairn/toolkit';
import { exitCodes } from '@cairn/transport';

export class InputError extends CommandError {
  /** The message without the guarantee that nothing was submitted, which a pipe cannot give. */
  readonly withoutGuarantee: string;

  constructor(fault: string, advice: string) {
    super('USAGE', exitCodes.usage, `${fault}. Nothing was submitted. ${advice}`);
    this.withoutGuarantee = `${fault}. ${advice}`;
  }
}
