/** What the files of NATS logins contain: a seed, or a JWT and a seed (`.creds`). */
import { trimmed, withoutSpaces } from './text.ts';

/** The line that is a seed (`SU...`), as the `nats` tool reads it. Null: none, or several. */
export function seedIn(text: string): string | null {
  const seeds = text
    .split('\n')
    .map(withoutSpaces)
    .filter((line) => /^SU[A-Z2-7]{56}$/.test(line));
  return new Set(seeds).size === 1 ? seeds[0]! : null;
}

/** As the NATS library needs `.creds`: no blank lines, no spaces around the others. */
export const credsIn = (text: string): string =>
  text
    .split(/[\r\n]+/)
    .map(trimmed)
    .filter((line) => line !== '')
    .map((line) => `${line}\n`)
    .join('');

const SEED_LIKE = /^S[A-Z][A-Z2-7]{30,}$/;

/** The path for a message. A seed that was given instead of the path of its file is not repeated. */
export const shownPath = (path: string): string =>
  SEED_LIKE.test(path.trim()) ? 'the file (a seed was given instead of its path)' : path;
