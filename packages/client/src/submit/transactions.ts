/**
 * Turns a submission into a transaction, or into the refusal that an orderer would give: a
 * submission that is known to be invalid is not sent.
 */

import { createHash } from 'node:crypto';
import {
  AUTHORSHIP_BYTES,
  asBytes,
  checkClientTxId,
  encodedTransactionBytes,
  LedgerError,
  TRANSACTION_BYTES_MAX,
  type Transaction,
  type TxId,
  txIdUuidV7,
  utf8,
} from '@cairn/ledger';
import type { Clock, Random } from '@cairn/platform';
import { cairnError, type Refusal, refusal } from '@cairn/transport';
import { kindOf, malformed, warnOnce } from '../checks.ts';
import { slipOf } from '../slips.ts';

export interface Submission {
  /** 1 to 64 printable ASCII characters without spaces, not `config-...`; a UUIDv7 if absent. */
  readonly id?: string | undefined;
  /** At least one byte; text is sent as UTF-8. Must not be changed before the outcome. */
  readonly payload: Uint8Array | string;
}

export function transactionOf(
  channel: string,
  submission: Submission,
  freshId: () => TxId,
  isSigned = false,
): Transaction | Refusal {
  checkSubmission(submission);
  const { id, payload } = submission;
  const checkedId = id === undefined ? freshId() : checkClientTxId(id);
  if (checkedId instanceof LedgerError) {
    const code = checkedId.code === 'RESERVED_ID' ? 'RESERVED_ID' : 'BAD_ID';
    const message = `The id ${JSON.stringify(id)} cannot be used: ${checkedId.message}. \`transactionIdOf\` makes an id of any text.`;
    return refusal(code, { channel, id, message });
  }
  const transaction = {
    id: checkedId,
    payload: typeof payload === 'string' ? utf8(payload) : asBytes(payload)!,
  };
  if (transaction.payload.length === 0) {
    const message = 'A payload needs at least one byte.';
    return refusal('EMPTY_TRANSACTION', { channel, id: checkedId, message });
  }
  const bytes = encodedTransactionBytes(transaction) + (isSigned ? AUTHORSHIP_BYTES : 0);
  if (bytes <= TRANSACTION_BYTES_MAX) return transaction;
  const message = `The transaction has ${bytes} bytes; no channel takes more than ${TRANSACTION_BYTES_MAX}. Submit its hash instead.`;
  return refusal('TRANSACTION_TOO_LARGE', { channel, id: checkedId, message });
}

/** Values that the types rule out, but not JavaScript: a bug in the program, so there is no refusal. */
export function checkSubmission(submission: Submission): void {
  const isObject = typeof submission === 'object' && submission !== null;
  if (!isObject || asBytes(submission) !== null) {
    throw malformed(`A submission is an object { payload, id? }, not ${kindOf(submission)}.`);
  }
  const { id, payload } = submission;
  if (id === undefined) refuseOtherId(submission);
  if (id !== undefined && typeof id !== 'string') {
    throw cairnError('BAD_ID', { message: `An id is text, not ${kindOf(id)}.` });
  }
  if (typeof payload === 'string' && /\p{Surrogate}/u.test(payload)) {
    throw malformed(
      'The payload has half a character (a lone surrogate), which UTF-8 cannot hold.',
    );
  }
  if (typeof payload === 'string' || asBytes(payload) !== null) return;
  throw malformed(
    `A payload is text or bytes (a Uint8Array), not ${kindOf(payload)}. JSON.stringify makes text of an object.`,
  );
}

/** Under an id made here, it would be ordered once more whenever it is submitted again. */
function refuseOtherId(submission: Submission): void {
  for (const name in submission) {
    if (name === 'payload' || Reflect.get(submission, name) === undefined) continue;
    const sentence = `A submission has no field ${JSON.stringify(name)}.`;
    if (slipOf(name, ['id']) !== null) throw malformed(`${sentence} Did you mean id?`);
    warnOnce(`${sentence} Without an id it is ordered once more whenever it is submitted again.`);
  }
}

export function isTransaction(value: Transaction | Refusal): value is Transaction {
  return 'payload' in value;
}

/**
 * New ids for transactions without one: UUIDv7, each greater than the one before (RFC 9562 section
 * 6.2, a counter in the 12 bits behind the time). Ascending ids keep the orderers' transaction
 * index cheap, because it need not sort them. Random bytes are drawn for many ids at once, because
 * a draw for each makes a client take three times as long (`npm run bench -- peers`).
 */

const RANDOM_BYTES = 10;
/** Number of ids whose random bytes are drawn at once: about 8 KiB. */
const DRAWN_AT_ONCE = 800;
const COUNTER_MAX = 0xfff;

export class TransactionIds {
  readonly #clock: Clock;
  readonly #random: Random;
  #drawn: Uint8Array = new Uint8Array(0);
  #offset = 0;
  /** Time of the last id. It never goes back, even if the clock does. */
  #timeMs = 0;
  #counter = 0;

  constructor(clock: Clock, random: Random) {
    this.#clock = clock;
    this.#random = random;
  }

  next(): TxId {
    if (this.#offset === this.#drawn.length) {
      this.#drawn = this.#random.bytes(RANDOM_BYTES * DRAWN_AT_ONCE);
      this.#offset = 0;
    }
    const start = this.#offset;
    this.#offset += RANDOM_BYTES;
    this.#count(Math.floor(this.#clock.wallMs()), start);
    return txIdUuidV7(this.#timeMs, this.#drawn, start);
  }

  /** Advances time and counter, and writes the counter over the first 12 random bits. */
  #count(nowMs: number, start: number): void {
    const drawn = this.#drawn;
    if (nowMs > this.#timeMs) {
      this.#timeMs = nowMs;
      // In a new millisecond the counter starts at a random value of the lower half, so that it
      // does not reveal how many ids came before.
      this.#counter = ((drawn[start]! & 0x07) << 8) | drawn[start + 1]!;
    } else if (this.#counter < COUNTER_MAX) {
      this.#counter += 1;
    } else {
      this.#timeMs += 1;
      this.#counter = 0;
    }
    drawn[start] = this.#counter >>> 8;
    drawn[start + 1] = this.#counter & 0xff;
  }
}

/** Ids made of other texts. A text that looks like one is hashed too, so no two texts share an id. */
const HASHED = /^sha256-[\w-]{43}$/;

/**
 * A transaction id for any text, such as an order number with spaces, a path or a URL. The same text
 * always gives the same id: the text itself if it is a valid id, otherwise `sha256-` and the
 * SHA-256 of its UTF-8 in base64url.
 *
 * @example
 * await payments.submit('pay 5', { id: transactionIdOf('Order 17 / Müller') });
 */
export function transactionIdOf(text: string): string {
  const isId = !(checkClientTxId(text) instanceof LedgerError) && !HASHED.test(text);
  return isId ? text : `sha256-${createHash('sha256').update(text).digest('base64url')}`;
}
