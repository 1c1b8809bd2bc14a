/**
 * Converts a submission to a transaction. A submission that is known to be invalid is not sent, and
 * gets the same rejection that an orderer would return.
 */
import { createHash } from 'node:crypto';
import {
  AUTHORSHIP_BYTES,
  type Authorship,
  asBytes,
  checkClientTxId,
  encodedTransactionBytes,
  equalBytes,
  LedgerError,
  TRANSACTION_BYTES_MAX,
  type Transaction,
  type TxId,
  txIdUuidV7,
  utf8,
} from '@cairn/ledger';
import type { Clock, Random } from '@cairn/platform/clock';
import { cairnError, libraryAdvice, type Rejection, rejection } from '@cairn/transport';
import { describeType, malformed, warnOnce, writeChecks } from '../checks.ts';
import { findIntendedOption, rejectCondition, releasedItem } from '../compat/released-options.ts';
import { bytesOf, conversionAdvice, isBinary, isDetached } from '../payload-input.ts';

/** One transaction for `ChannelClient.submitMany`. */
export interface Submission {
  /** 1 to 64 printable ASCII characters, no spaces, not `config-...`. Defaults to a UUIDv7. */
  readonly id?: string | undefined;
  /** At least one byte. Strings are sent as UTF-8. Do not modify it until the outcome is known. */
  readonly payload: Uint8Array | string;
  /** The author and signature, if the transaction was signed elsewhere for this channel and id. */
  readonly authorship?: Authorship | undefined;
}

const EMPTY_MESSAGE = 'A payload needs at least one byte.';
const DETACHED_MESSAGE = `${EMPTY_MESSAGE} This buffer is empty, because it has been transferred.`;

export function transactionOf(
  channel: string,
  submission: Submission,
  freshId: () => TxId,
  isSigned = false,
): Transaction | Rejection {
  checkSubmission(submission);
  const { id, payload } = submission;
  const authorship = authorshipOf(submission);
  const checkedId = id === undefined ? freshId() : checkClientTxId(id);
  if (checkedId instanceof LedgerError) {
    const code = checkedId.code === 'RESERVED_ID' ? 'RESERVED_ID' : 'BAD_ID';
    const message = `The id ${JSON.stringify(id)} cannot be used: ${checkedId.message}. ${libraryAdvice.badId}`;
    return rejection(code, { channel, id, message });
  }
  const transaction = {
    id: checkedId,
    payload: typeof payload === 'string' ? utf8(payload) : bytesOf(payload),
  };
  if (transaction.payload.length === 0) {
    const message = isDetached(payload) ? DETACHED_MESSAGE : EMPTY_MESSAGE;
    return rejection('EMPTY_TRANSACTION', { channel, id: checkedId, message });
  }
  const signatureBytes = isSigned || authorship != null ? AUTHORSHIP_BYTES : 0;
  const bytes = encodedTransactionBytes(transaction) + signatureBytes;
  if (bytes <= TRANSACTION_BYTES_MAX) {
    if (authorship == null) return transaction;
    rejectForeignSignature(transaction, authorship);
    return { ...transaction, author: authorship.author, signature: authorship.signature };
  }
  const message = `The transaction has ${bytes} bytes; no channel accepts more than ${TRANSACTION_BYTES_MAX}. Submit its hash instead.`;
  return rejection('TRANSACTION_TOO_LARGE', { channel, id: checkedId, message });
}

/**
 * Before 0.8, an item could have its own field named `authorship`. A value with a signature or a key
 * is never ignored, because the transaction would be committed unsigned.
 */
function authorshipOf({ authorship }: Submission): Authorship | null {
  if (authorship == null) return null;
  if (authorship.signature !== undefined || asBytes(authorship.author) !== null) return authorship;
  warnOnce('The field authorship of a submission is ignored, unless it is { author, signature }.');
  return null;
}

/**
 * An application may pass a whole signed record as the authorship. The signature of another record
 * is invalid here, and a channel without a writer policy would store it forever.
 */
function rejectForeignSignature({ id, payload }: Transaction, record: Partial<Transaction>): void {
  const signed = isBinary(record.payload) ? bytesOf(record.payload) : payload;
  if ((record.id ?? id) === id && equalBytes(signed, payload)) return;
  throw malformed(`The authorship given for ${id} is of a transaction with another id or payload.`);
}

/** Checks types at run time. A wrong type is an application bug, so this throws. */
export function checkSubmission(submission: Submission): void {
  const isObject = typeof submission === 'object' && submission !== null;
  if (!isObject || asBytes(submission) !== null) {
    throw malformed(
      `A submission must be an object { payload, id? }, not ${describeType(submission)}.`,
    );
  }
  const { id, payload } = submission;
  const authorship = authorshipOf(submission);
  rejectConditionalItem(submission);
  const wanted = authorship == null ? null : writeChecks.authorship(authorship);
  if (wanted !== null) throw malformed(`The field authorship of a submission must be ${wanted}.`);
  if (id === undefined) rejectMisspelledId(submission);
  if (id !== undefined && typeof id !== 'string') {
    throw cairnError('BAD_ID', { message: `An id must be a string, not ${describeType(id)}.` });
  }
  if (typeof payload === 'string' && /\p{Surrogate}/u.test(payload)) {
    throw malformed('The payload contains a lone surrogate, which cannot be encoded as UTF-8.');
  }
  if (typeof payload === 'string' || isBinary(payload)) return;
  throw malformed(
    `A payload must be a string or bytes, not ${describeType(payload)}. ${conversionAdvice(payload)}`,
  );
}

/** Fields that are known not to be conditions. A bulk load repeats them in every item. */
const harmlessFields = new Set(['id', 'payload', 'authorship']);
const HARMLESS_FIELDS_MAX = 100;

function rejectConditionalItem(submission: Submission): void {
  for (const name in submission) {
    if (harmlessFields.has(name)) continue;
    rejectCondition('A submission', name, submission, ['id', 'payload'], releasedItem);
    // A condition with a falsy value may have been accepted because it has no effect. Cache the
    // name as harmless only if it was accepted with a truthy value.
    const hasValue = Boolean(Reflect.get(submission, name));
    if (hasValue && harmlessFields.size < HARMLESS_FIELDS_MAX) harmlessFields.add(name);
  }
}

/** Detects a misspelled `id` field. With a generated id, every retry would create a duplicate. */
function rejectMisspelledId(submission: Submission): void {
  for (const name in submission) {
    if (name === 'payload' || name === 'authorship') continue;
    if (Reflect.get(submission, name) === undefined) continue;
    const sentence = `A submission has no field ${JSON.stringify(name)}.`;
    if (findIntendedOption(name, ['id']) !== null) throw malformed(`${sentence} Did you mean id?`);
    warnOnce(`${sentence} Without an id, resubmitting it creates a duplicate.`);
  }
}

export function isTransaction(value: Transaction | Rejection): value is Transaction {
  return 'payload' in value;
}

/**
 * Generates strictly increasing UUIDv7 ids, using a counter in the 12 bits after the timestamp (RFC
 * 9562 section 6.2). Ascending ids keep the orderers' id index cheap, because it does not have to
 * sort them. Random bytes are generated in bulk, because generating them per id makes a client
 * three times slower (`npm run bench -- peers`).
 */

const RANDOM_BYTES = 10;
/** The number of ids per batch of random bytes (about 8 KiB). */
const IDS_PER_BATCH = 800;
const COUNTER_MAX = 0xfff;

export class TransactionIds {
  readonly #clock: Clock;
  readonly #random: Random;
  #randomBytes: Uint8Array = new Uint8Array(0);
  #offset = 0;
  /** The timestamp of the last id. It never decreases, even if the clock goes backward. */
  #timeMs = 0;
  #counter = 0;

  constructor(clock: Clock, random: Random) {
    this.#clock = clock;
    this.#random = random;
  }

  next(): TxId {
    if (this.#offset === this.#randomBytes.length) {
      this.#randomBytes = this.#random.bytes(RANDOM_BYTES * IDS_PER_BATCH);
      this.#offset = 0;
    }
    const start = this.#offset;
    this.#offset += RANDOM_BYTES;
    this.#count(Math.floor(this.#clock.wallMs()), start);
    return txIdUuidV7(this.#timeMs, this.#randomBytes, start);
  }

  /** Advances the timestamp and counter, and writes the counter over the first 12 random bits. */
  #count(nowMs: number, start: number): void {
    const drawn = this.#randomBytes;
    if (nowMs > this.#timeMs) {
      this.#timeMs = nowMs;
      // Start each millisecond at a random value in the lower half of the range, so that the
      // counter does not reveal how many ids were generated.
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

/**
 * Matches hashed ids. Input that looks like a hashed id is hashed too, so that ids never collide.
 */
const HASHED_ID_PATTERN = /^sha256-[\w-]{43}$/;

/**
 * Derives a transaction id from any string, such as an invoice number with spaces, a path or a URL.
 * The same string always yields the same id: the string itself if it is a valid id, and otherwise
 * `sha256-` followed by the base64url SHA-256 of its UTF-8 encoding.
 *
 * @example
 * await payments.submit('pay 5', { id: transactionIdOf('Invoice 17 / Müller') });
 */
export function transactionIdOf(text: string): string {
  const isId = !(checkClientTxId(text) instanceof LedgerError) && !HASHED_ID_PATTERN.test(text);
  return isId ? text : `sha256-${createHash('sha256').update(text).digest('base64url')}`;
}
