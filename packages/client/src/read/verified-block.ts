/**
 * The form in which applications receive a block: header fields, canonical bytes and transactions.
 *
 * A `VerifiedBlock` is created only after the block has passed the checks configured for the
 * channel. `JSON.stringify` produces the documented block JSON.
 */
import {
  type Block,
  type BlockJson,
  type BlockNaming,
  type HeaderJson,
  jsonOfHeader,
  jsonOfTransaction,
  type Transaction,
  transactionAt,
} from '@cairn/ledger';

/**
 * A block that has been verified. Hashes and the signature are lowercase hex, `timestampMs` is Unix
 * time, and `proposer` is null in the genesis block.
 *
 * For a certified block from `blocks` or `follow`, the proposer's signature may be checked when
 * `signature`, `bytes` or `toJSON` is first used. These throw `VERIFICATION_FAILED` if it is
 * invalid. All other fields are authenticated by a majority of the voters.
 */
export interface VerifiedBlock extends HeaderJson {
  /**
   * True if a majority of the voters has certified the block. False for the newest blocks, which
   * are verified only by the signature of one voter. Always false with `verify: false`.
   */
  readonly certified: boolean;
  /** The canonical bytes: a 142-byte header, a 64-byte signature, and the body. Do not modify. */
  readonly bytes: Uint8Array;
  /** Decoded on first use. Payloads, authors and signatures are `Buffer` views into `bytes`. */
  readonly transactions: readonly Transaction[];
  toJSON(): BlockJson;
}

/**
 * Returns a `Buffer` view. The NATS client delivers either class, depending on how a message was
 * split into packets, and applications rely on `payload.toString()`.
 */
export const asBuffer = ({ buffer, byteOffset, length }: Uint8Array): Uint8Array =>
  Buffer.from(buffer, byteOffset, length);

/** `checkSignature`, if given, must succeed before any field exposes the proposer's signature. */
export function createVerifiedBlock(
  block: Block,
  naming: BlockNaming,
  certified: boolean,
  checkSignature?: () => void,
): VerifiedBlock {
  const bytes = asBuffer(block.bytes);
  const header = jsonOfHeader(block, naming);
  let decoded: readonly Transaction[] | null = null;
  let pendingCheck = checkSignature;
  const afterCheck = <T>(value: T): T => {
    pendingCheck?.();
    pendingCheck = undefined;
    return value;
  };
  const verified: VerifiedBlock = {
    ...header,
    certified,
    bytes,
    get transactions() {
      decoded ??= decodeTransactions(block);
      return decoded;
    },
    toJSON: () =>
      Object.assign({}, afterCheck(header), {
        transactions: decodeTransactions(block).map((each) => jsonOfTransaction(each, toBase64)),
      }),
  };
  if (checkSignature === undefined) return verified;
  return Object.defineProperties(verified, {
    signature: { get: () => afterCheck(header.signature) },
    bytes: { get: () => afterCheck(bytes) },
  });
}

/** `decodeTransactions` returns payloads as `Buffer` views. */
const toBase64 = (payload: Uint8Array): string => (payload as Buffer).toString('base64');

function decodeTransactions(block: Block): Transaction[] {
  const body = { ...block.body, bytes: asBuffer(block.body.bytes) };
  return Array.from({ length: body.count }, (_, index) => transactionAt(body, index));
}
