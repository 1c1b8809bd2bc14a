/**
 * Branded types for names, ids, numbers and hashes, so that the compiler can tell them apart. A
 * branded value can be obtained only from a validating constructor. On invalid input, `parse...`
 * functions throw and `check...` functions return the error.
 */
import { LedgerError, type LedgerErrorCode, orThrow } from './errors.ts';
import { HASH_BYTES, ID_BYTES_MAX } from './limits.ts';

declare const brand: unique symbol;
type Branded<T, Name extends string> = T & { readonly [brand]: Name };

export type ChannelName = Branded<string, 'ChannelName'>;
export type OrdererName = Branded<string, 'OrdererName'>;
/** 1 to 64 printable ASCII characters without spaces. */
export type TxId = Branded<string, 'TxId'>;
/** A safe integer. Blocks are numbered consecutively from 0, the genesis block. */
export type BlockNumber = Branded<number, 'BlockNumber'>;
/** 32 bytes of SHA-256. */
export type Hash = Branded<Uint8Array, 'Hash'>;

/**
 * Tokens that Cairn uses in its subjects. Channels cannot have these names, because a NATS
 * permission for such a token would also match the subjects of a channel with the same name.
 */
export const RESERVED_NAMES: readonly string[] = [
  'submit',
  'batch',
  'fetch',
  'deliver',
  'transaction',
  'info',
  'events',
  'state',
  'watch',
  'configure',
  'raft',
  'heartbeat',
  'admin',
  'members',
  'any',
];

/** The pattern for channel and orderer names. `RESERVED_NAMES` match it but are not allowed. */
export const NAME_PATTERN = /^[a-z][a-z0-9-]{0,62}$/;
const ID_PATTERN = /^[\x21-\x7e]{1,64}$/;

export const NAME_RULE = `use up to 63 characters from a-z, 0-9 and -, starting with a letter. These names are reserved: ${RESERVED_NAMES.join(', ')}`;
export const ID_RULE = 'a transaction id must be 1 to 64 printable ASCII characters with no spaces';

export const CONFIG_ID_PREFIX = 'config-';

export function isName(text: string): boolean {
  return NAME_PATTERN.test(text) && !RESERVED_NAMES.includes(text);
}

function parseName(text: string, code: LedgerErrorCode, kind: string): string {
  if (isName(text)) return text;
  const shown = JSON.stringify(text.slice(0, ID_BYTES_MAX));
  throw new LedgerError(code, `${shown} is not ${kind} name: ${NAME_RULE}`);
}

export const parseChannelName = (text: string): ChannelName =>
  parseName(text, 'BAD_CHANNEL_NAME', 'a channel') as ChannelName;
export const parseOrdererName = (text: string): OrdererName =>
  parseName(text, 'BAD_ORDERER_NAME', 'an orderer') as OrdererName;

/** Accepts any id that may appear in a block, including `config-` ids. */
export function checkTxId(text: string): TxId | LedgerError {
  return ID_PATTERN.test(text) ? (text as TxId) : new LedgerError('BAD_TX_ID', ID_RULE);
}

export const parseTxId = (text: string): TxId => orThrow(checkTxId(text));

/** Accepts any id that a client may choose. Rejects `config-...` with `RESERVED_ID`. */
export function checkClientTxId(text: string): TxId | LedgerError {
  const id = checkTxId(text);
  if (id instanceof LedgerError || !isReservedId(id)) return id;
  return new LedgerError('RESERVED_ID', `ids beginning with ${CONFIG_ID_PREFIX} are reserved`);
}

export function isReservedId(id: string): boolean {
  return id.startsWith(CONFIG_ID_PREFIX);
}

export function configTxId(number: BlockNumber): TxId {
  return `${CONFIG_ID_PREFIX}${number}` as TxId;
}

export function parseBlockNumber(value: number): BlockNumber {
  if (Number.isSafeInteger(value) && value >= 0) return value as BlockNumber;
  throw new LedgerError('BAD_BLOCK_NUMBER', 'a block number must be a non-negative safe integer');
}

/** Parses a decimal number with no sign, spaces or leading zeros. Returns NaN for other input. */
export const numberIn = (text: string): number =>
  /^(0|[1-9][0-9]{0,15})$/.test(text) ? Number(text) : Number.NaN;

export const parseBlockNumberText = (text: string): BlockNumber => parseBlockNumber(numberIn(text));

/** Throws `BAD_HASH` unless 32 bytes long. Does not copy. */
export function asHash(bytes: Uint8Array): Hash {
  if (bytes.length === HASH_BYTES) return bytes as Hash;
  throw new LedgerError('BAD_HASH', `a hash must be ${HASH_BYTES} bytes, not ${bytes.length}`);
}

/** The previous hash and channel id in the genesis block's header. Must not be modified. */
export const ZERO_HASH: Hash = asHash(new Uint8Array(HASH_BYTES));
