/**
 * Authenticates this orderer's own acknowledgements with a *seal*: a keyed hash that only this
 * orderer can create or verify. A peer can send a sealed acknowledgement back as proof, but cannot
 * forge one. `lost-data.ts` uses these proofs to detect lost data.
 */
import {
  type Crypto,
  equalBytes,
  HASH_BYTES,
  type Signer,
  utf8,
  writeU32,
  writeU64,
} from '@cairn/ledger';
import type { Message, MessageOf } from '@cairn/raft';
import { type SealedAcknowledgement, sealBytes } from '../frames/index.ts';

export type Acknowledgement = Omit<SealedAcknowledgement, 'seal'>;

const CHANNEL_AT = HASH_BYTES;
const DIRECTORY_AT = CHANNEL_AT + HASH_BYTES;
const MEMBER_AT = DIRECTORY_AT + 8;
const TERM_AT = MEMBER_AT + 4;
const INDEX_AT = TERM_AT + 8;

/** Seals and verifies this orderer's own acknowledgements. A seal is a truncated keyed hash. */
export class AcknowledgementSeal {
  readonly #crypto: Crypto;
  /**
   * The hash input: the key followed by the acknowledgement's fields. It is reused for every seal.
   */
  readonly #bytes = new Uint8Array(INDEX_AT + 8);

  /**
   * The key is derived only from the signing seed, so it survives the loss of the data directory.
   */
  constructor(crypto: Crypto, signer: Signer) {
    this.#crypto = crypto;
    this.#bytes.set(crypto.sha256(signer.sign(utf8('cairn-acknowledgement-v1\0'))));
  }

  of(channelId: Uint8Array, { directory, member, term, index }: Acknowledgement): Uint8Array {
    this.#bytes.set(channelId, CHANNEL_AT);
    writeU64(this.#bytes, DIRECTORY_AT, directory);
    writeU32(this.#bytes, MEMBER_AT, member);
    writeU64(this.#bytes, TERM_AT, term);
    writeU64(this.#bytes, INDEX_AT, index);
    return this.#crypto.sha256(this.#bytes).subarray(0, sealBytes);
  }

  isOwn(channelId: Uint8Array, acknowledgement: SealedAcknowledgement): boolean {
    return equalBytes(this.of(channelId, acknowledgement), acknowledgement.seal);
  }
}

export type AcceptedAppend = Extract<MessageOf<'appendResponse'>, { reject: false }>;

/**
 * A response with index 0 is not an acknowledgement. It only tells a stale leader the current term.
 */
export function isAcknowledgement(message: Message): message is AcceptedAppend {
  return message.type === 'appendResponse' && !message.reject && message.index > 0;
}
