/** Parses NATS credential files, which contain either a seed or a JWT and a seed (`.creds`). */
import { trimmed, withoutSpaces } from './text.ts';

/**
 * Finds the seed line (`SU...`), as the `nats` tool does. Returns null unless there is exactly one
 * distinct seed.
 */
export function seedIn(text: string): string | null {
  const lines = text.split('\n').map(withoutSpaces);
  const seeds = lines.filter((line) => /^SU[A-Z2-7]{56}$/.test(line));
  return new Set(seeds).size === 1 ? seeds[0]! : null;
}

/**
 * Normalizes a `.creds` file for the NATS library by removing blank lines and surrounding
 * whitespace.
 */
export function credsIn(text: string): string {
  const lines = text.split(/[\r\n]+/).map(trimmed);
  return lines.map((line) => (line === '' ? '' : `${line}\n`)).join('');
}

const SEED_LIKE = /^S[A-Z][A-Z2-7]{30,}$/;

/** Returns the path for use in a message, redacting a seed that was passed in place of a path. */
export const shownPath = (path: string): string =>
  SEED_LIKE.test(path.trim()) ? 'the file (a seed was given instead of its path)' : path;
