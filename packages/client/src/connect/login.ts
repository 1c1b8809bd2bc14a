/** Reads the login of a NATS user from files. */
import { existsSync } from 'node:fs';
import { decodeSeed, LedgerError } from '@cairn/ledger';
import { credsIn, exposureOf, readTextFile, seedIn, shownPath, TextError } from '@cairn/platform';
import {
  type CairnError,
  cairnError,
  type NatsCredentials,
  systemReasonOf,
} from '@cairn/transport';

export const invalid = (message: string): CairnError =>
  cairnError('CREDENTIALS_INVALID', { message });

export interface Login {
  readonly credentials: NatsCredentials;
  /** The user, taken from the seed file's name as `cairn user add` writes it. Null if unknown. */
  readonly user: string | null;
  /** The path of the file, or null if the login was passed inline. */
  readonly from: string | null;
}

export const loginAsText = (credentials: NatsCredentials): Login => ({
  credentials,
  user: null,
  from: null,
});

/** Throws `CREDENTIALS_INVALID` for a file that cannot be read. */
export function readLoginFile(path: string): string {
  try {
    return readTextFile(path);
  } catch (error) {
    if (error instanceof TextError) throw invalid(error.message);
    throw invalid(`Cannot read ${shownPath(path)}: ${systemReasonOf(error as Error)}.`);
  }
}

/** Parses a seed file or a `.creds` file (a user's JWT and seed). Returns null if it is neither. */
export function loginInText(text: string): NatsCredentials | null {
  const credsFile = credsIn(text);
  const nkeySeed = seedIn(credsFile);
  if (nkeySeed === null || decodeSeed(nkeySeed) instanceof LedgerError) return null;
  return text.includes('BEGIN NATS USER JWT')
    ? { kind: 'credsFile', credsFile }
    : { kind: 'nkeySeed', nkeySeed };
}

/**
 * Reads a seed or `.creds` file. Throws `CREDENTIALS_INVALID` if the file is neither, or is
 * readable by other users.
 */
export function loginInFile(path: string): Login {
  const text = readLoginFile(path);
  const exposure = exposureOf(path);
  if (exposure !== null) throw invalid(exposure);
  const credentials = loginInText(text);
  const [, user = null] = /(?:^|[\\/])([a-z][a-z0-9-]*)\.nk$/.exec(path) ?? [];
  if (credentials !== null) return { credentials, user, from: path };
  throw invalid(`${path} contains neither the seed of a NATS user (SU...) nor a .creds file.`);
}

/** Returns the signing seed (`NAME.signing.nk`) next to a login seed (`NAME.nk`), if it exists. */
export function signingSeedBeside(loginFile: string | null): string | undefined {
  if (loginFile === null || !loginFile.endsWith('.nk')) return undefined;
  const path = `${loginFile.slice(0, -'.nk'.length)}.signing.nk`;
  return existsSync(path) ? path : undefined;
}
