/**
 * The form in which applications receive a block: header fields, canonical bytes and transactions.
 *
 * A `VerifiedBlock` is created only after the block has passed the checks configured for the
 * channel. `JSON.stringify` produces the documented block JSON.
 */
import {
  type Block,
  type BlockJson,
  type BlockJsonContext,
  type HeaderJson,
  jsonOfHeader,
  jsonOfTransaction,
  jsonOfUnsignedHeader,
  type Transaction,
  toHex,
  transactionAt,
} from '@cairn/ledger';

/**
 * A block whose signature, link to the previous block, and chain of configurations back to the
 * genesis block have been verified, as have the channel's rules. Hashes and the signature are
 * lowercase hex, and `proposer` is null in the genesis block.
 *
 * `block`, `blocks` and `follow` can defer one check of a certified data block: the proposer's
 * signature. The check then runs when you first use `signature`, `bytes` or `toJSON`, or spread the
 * block, and throws `VERIFICATION_FAILED` if the signature is invalid. The other fields do not
 * depend on this check, because a majority of the voters has authenticated them.
 *
 * For audits, use `blockOf` or `block(n, { certified: true })`, which never defer the check.
 *
 * A method cannot be cloned, so pass `{ ...block, toJSON: undefined }` to a worker thread. Blocks can
 * share memory, so never transfer `bytes.buffer`.
 */
export interface VerifiedBlock extends HeaderJson {
  /**
   * True if a majority of the voters has certified the block. False for the newest blocks, which
   * are verified only by the signature of one voter. Always false with `verify: false`. Voters
   * normally sign about 50 ms after the receipt, and later if many channels are busy.
   */
  readonly certified: boolean;
  /** The canonical bytes: a 142-byte header, a 64-byte signature, and the body. Do not modify. */
  readonly bytes: Uint8Array;
  /**
   * The block's transactions, which are decoded on first use. Payloads, authors and signatures are
   * `Buffer` views into `bytes`.
   */
  readonly transactions: readonly Transaction[];
  /** Returns the block as the REST API does, with payloads in base64. */
  toJSON(): BlockJson;
}

/**
 * Returns a `Buffer` view. The NATS client delivers either class, depending on how a message was
 * split into packets, and applications rely on `payload.toString()`.
 */
export const asBuffer = ({ buffer, byteOffset, length }: Uint8Array): Uint8Array =>
  Buffer.from(buffer, byteOffset, length);

type LazyField = 'signature' | 'bytes' | 'transactions';

const LAZY_FIELD_READER = Symbol('read');
const ENUMERABLE = { enumerable: true, configurable: true };
const dataProperty = (value: unknown) => ({ value, writable: true, ...ENUMERABLE });

interface LazyFields {
  readonly [LAZY_FIELD_READER]?: (name: LazyField) => unknown;
}

const getterOf = (name: LazyField) => ({
  ...ENUMERABLE,
  get(this: LazyFields & { readonly toJSON: LazyFields }) {
    // A copy of the block's named properties has no symbols, but it does have `toJSON`.
    return (this[LAZY_FIELD_READER] ?? this.toJSON[LAZY_FIELD_READER])!(name);
  },
  set(this: object, value: unknown) {
    Object.defineProperty(this, name, dataProperty(value));
  },
});
/**
 * All blocks share these getters. V8 allocates an object's own getters in the old generation, where
 * they would keep every block alive until a full garbage collection.
 */
const GETTERS = {
  signature: getterOf('signature'),
  bytes: getterOf('bytes'),
  transactions: getterOf('transactions'),
};

/** `checkSignature`, if given, must succeed before any field exposes the proposer's signature. */
export function createVerifiedBlock(
  block: Block,
  naming: BlockJsonContext,
  certified: boolean,
  checkSignature?: () => void,
): VerifiedBlock {
  const bytes = asBuffer(block.bytes);
  let decoded: readonly Transaction[] | null = null;
  let signature: string | null = null;
  const read = (field: LazyField) => {
    if (field === 'transactions') {
      decoded ??= decodeTransactions(block);
      return decoded;
    }
    if (signature === null) checkSignature?.();
    signature ??= toHex(block.signature);
    return field === 'bytes' ? bytes : signature;
  };
  const toJSON = () => {
    read('signature');
    const transactions = decodeTransactions(block).map((each) => jsonOfTransaction(each, toBase64));
    return Object.assign(jsonOfHeader(block, naming), { transactions });
  };
  // Assignments are several times as fast as descriptors, and every fetched block passes here.
  const fields: Partial<Record<keyof VerifiedBlock, unknown>> = jsonOfUnsignedHeader(block, naming);
  const expose = (name: 'signature' | 'bytes') => {
    if (checkSignature === undefined) fields[name] = read(name);
    else Object.defineProperty(fields, name, GETTERS[name]);
  };
  expose('signature');
  fields.certified = certified;
  expose('bytes');
  Object.defineProperty(fields, 'transactions', GETTERS.transactions);
  toJSON[LAZY_FIELD_READER] = read;
  fields.toJSON = toJSON;
  // A Proxy may wrap a function only if the property is configurable.
  Object.defineProperty(fields, LAZY_FIELD_READER, { value: read, configurable: true });
  return fields as VerifiedBlock;
}

/** `decodeTransactions` returns payloads as `Buffer` views. */
const toBase64 = (payload: Uint8Array): string => (payload as Buffer).toString('base64');

function decodeTransactions(block: Block): Transaction[] {
  const body = { ...block.body, bytes: asBuffer(block.body.bytes) };
  return Array.from({ length: body.count }, (_, index) => transactionAt(body, index));
}
