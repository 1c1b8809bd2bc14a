/**
 * The rules that a channel's configuration imposes on each transaction.
 *
 * The leader checks them at admission, and again when it cuts a block, because the configuration
 * may have changed in between. Followers check them before they acknowledge a block, and readers
 * check them too. At admission the id lookup comes first, so a resubmitted transaction keeps its
 * receipt even if the rules have changed.
 *
 * A block may come from a leader running another release, and must remain valid forever. Each rule
 * therefore belongs to a configuration field and applies only when that field is set: a new rule
 * requires a new field. Checks that only leaders perform are in the orderer's `submissions.ts`.
 */

import { authorAt } from '../blocks/transaction.ts';
import type { ChannelConfig, WriterPolicy } from '../config/config.ts';
import { equalBytes, readU32 } from '../encoding/bytes.ts';
import { decodeKey } from '../encoding/nkey.ts';
import { orThrow } from '../errors.ts';

export type WriteRules = Pick<ChannelConfig, 'batch' | 'frozen' | 'removed' | 'policies'>;

export interface BrokenWriteRule {
  /** Whether the channel currently rejects all transactions. */
  readonly isClosed: boolean;
  readonly code:
    | 'CHANNEL_REMOVED'
    | 'FROZEN'
    | 'TRANSACTION_TOO_LARGE'
    | 'NOT_SIGNED'
    | 'NOT_A_WRITER';
  readonly details?: { readonly message: string };
  /** The error that followers report when they reject a block containing such a transaction. */
  readonly fault: 'REMOVED' | 'FROZEN' | 'LIMITS' | 'AUTHOR';
  readonly message: string;
}

/** Verifies the signature of the transaction at [start, end). Called only for permitted writers. */
export type IsAuthentic = (bytes: Uint8Array, start: number, end: number) => boolean;

const REMOVED: BrokenWriteRule = {
  isClosed: true,
  code: 'CHANNEL_REMOVED',
  fault: 'REMOVED',
  message: 'a removed channel does not accept transactions',
};

const FROZEN: BrokenWriteRule = {
  isClosed: true,
  code: 'FROZEN',
  fault: 'FROZEN',
  message: 'a frozen channel does not accept transactions',
};

const NOT_SIGNED: BrokenWriteRule = {
  isClosed: false,
  code: 'NOT_SIGNED',
  fault: 'AUTHOR',
  message: 'a transaction is not signed, but the channel has a writers policy',
};

const INVALID_SIGNATURE: BrokenWriteRule = {
  isClosed: false,
  code: 'NOT_SIGNED',
  details: {
    message:
      "The author's signature is not valid for this channel, id and payload. Sign the transaction again.",
  },
  fault: 'AUTHOR',
  message: 'a transaction has an invalid author signature',
};

const NOT_A_WRITER: BrokenWriteRule = {
  isClosed: false,
  code: 'NOT_A_WRITER',
  fault: 'AUTHOR',
  message: 'the author of a transaction is not among the writers of the channel',
};

/** Returns the rule that the transaction at [start, end) violates, or null if it is acceptable. */
export function brokenWriteRule(
  { batch, frozen, removed, policies: { writers } }: WriteRules,
  bytes: Uint8Array,
  start: number,
  end: number,
  isAuthentic: IsAuthentic,
): BrokenWriteRule | null {
  if (removed) return REMOVED;
  if (frozen) return FROZEN;
  if (end - start > batch.maxTransactionBytes) return tooLarge(batch.maxTransactionBytes);
  if (writers === undefined) return null;
  const author = authorAt(bytes, start);
  if (author === null) return NOT_SIGNED;
  if (!mayWrite(writers, author)) return NOT_A_WRITER;
  return isAuthentic(bytes, start, end) ? null : INVALID_SIGNATURE;
}

/** Caches each policy's decoded keys, indexed by their first four bytes. */
const decodedKeysByPolicy = new WeakMap<WriterPolicy, ReadonlyMap<number, readonly Uint8Array[]>>();

export function mayWrite(writers: WriterPolicy, author: Uint8Array): boolean {
  const known = decodedKeysByPolicy.get(writers) ?? decodeKeys(writers);
  return known.get(readU32(author, 0))?.some((key) => equalBytes(key, author)) ?? false;
}

function decodeKeys(writers: WriterPolicy): ReadonlyMap<number, readonly Uint8Array[]> {
  const keys = new Map<number, Uint8Array[]>();
  for (const text of writers.keys) {
    const key = orThrow(decodeKey(text));
    const start = readU32(key, 0);
    keys.set(start, [...(keys.get(start) ?? []), key]);
  }
  decodedKeysByPolicy.set(writers, keys);
  return keys;
}

function tooLarge(bytesMax: number): BrokenWriteRule {
  return {
    isClosed: false,
    code: 'TRANSACTION_TOO_LARGE',
    details: {
      message: `An encoded transaction can have at most ${bytesMax} bytes. Submit a smaller payload, or the hash of data that is stored elsewhere.`,
    },
    fault: 'LIMITS',
    message: `a transaction has over ${bytesMax} bytes`,
  };
}
