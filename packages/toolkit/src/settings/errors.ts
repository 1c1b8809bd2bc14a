/** The error for a settings file or key file that cannot be used. */
import { exitCodes, OperationalError } from '@cairn/platform';

export type SettingsErrorCode =
  'CONFIG_INVALID' | 'CONFIG_NOT_FOUND' | 'SEED_EXPOSED' | 'SEED_INVALID' | 'SEED_NOT_FOUND';

/** The message names the file and explains what to do. */
export class SettingsError extends OperationalError {
  override readonly name = 'SettingsError';
  readonly code: SettingsErrorCode;
  readonly exitCode = exitCodes.usage;

  constructor(code: SettingsErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}
