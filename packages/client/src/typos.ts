/**
 * Distinguishes a misspelled option from an unknown option that the application passes on purpose,
 * for example for its own wrapper. Earlier releases ignored both, so only these clear typos are
 * rejected:
 * - The same letters: `ID`, `time_out_ms`, `until-committed`.
 * - A duration with a missing or different unit: `timeout`, `timeoutMillis`.
 * - One wrong letter, or two in a long name: `timoutMs`, `certifed`. This does not apply to names
 *   of up to four letters.
 * - A synonym for the id: `transactionId`, `message_id`, `txid`, `idempotencyKey`, `uuid`, `ids`.
 *
 * None of these counts as a typo if the correct option is also present, because nothing is lost
 * then.
 */
import { distance } from './nearest.ts';

const UNIT = /(?:ms|millis|milliseconds|s|secs?|seconds)$/;

/** Synonyms for the transaction id. `userId` or `orderId` could be the caller's own data. */
const ID =
  /^(?:(?:transaction|tx|txn|message|msg|submission|idempotency|idem|deduplication|dedup)(?:id|key)|i+d+s?|[gu]u?id|identifier)$/;

export const lettersOf = (name: string): string => name.toLowerCase().replace(/[^a-z\d]/g, '');

function isNear(letters: string, known: string): boolean {
  const editsMax = known.length > 8 ? 2 : 1;
  const isShort = known.length <= 4 || Math.abs(letters.length - known.length) > editsMax;
  return !isShort && distance(letters, known) <= editsMax;
}

/** Returns the option that `name` is a misspelling of, or null. */
export function findIntendedOption(name: string, known: readonly string[]): string | null {
  const letters = lettersOf(name);
  const isMeant = (option: string): boolean => {
    const wanted = lettersOf(option);
    if (letters === wanted || isNear(letters, wanted)) return true;
    if (option === 'id') return ID.test(letters);
    return option.endsWith('Ms') && letters.replace(UNIT, '') === wanted.replace(UNIT, '');
  };
  return known.find(isMeant) ?? null;
}
