/**
 * The messages of a backup download, and their encryption. The orderer and the CLI share this module.
 *
 *   request := id | counter u64 | AES-256-GCM(request key, counter, JSON step)
 *   reply   := AES-256-GCM(reply key, the request's counter, body)
 *   keys    := HKDF-SHA256(X25519(caller, signing key) | X25519(caller, ephemeral key), id)
 *
 * The caller's key is ephemeral, and an operator has signed it. Only that caller and the owner of
 * the orderer's signing key can derive the keys, and neither can do so after the download.
 *
 * Invariant: the orderer accepts each counter once and replies once, so no nonce repeats under a key,
 * and a reply is valid only for its own request.
 */
import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto';
import { type KeyPair, SEED_BYTES } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { z } from 'zod';

export const DOWNLOAD_ID_BYTES = 16;
export const CHUNK_BYTES_MAX = 256 * 1024;
/** The orderer discards its copy if the caller sends nothing for this long. */
export const DOWNLOAD_IDLE_MS = 60_000;

const HEADER_BYTES = DOWNLOAD_ID_BYTES + 8;
const KEY_BYTES = 32;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

export const downloadStepSchema = z.discriminatedUnion('step', [
  z.strictObject({ step: z.enum(['status', 'release', 'confirm', 'cancel']) }),
  z.strictObject({
    step: z.literal('read'),
    // The list of channels is read in chunks too, because it can exceed a NATS message.
    part: z.enum(['contents', 'data']),
    offset: z.int().min(0),
    length: z.int().min(1).max(CHUNK_BYTES_MAX),
  }),
]);

export type DownloadStep = z.output<typeof downloadStepSchema>;
export type DownloadPart = Extract<DownloadStep, { step: 'read' }>['part'];

export const downloadStatusSchema = z.discriminatedUnion('state', [
  z.object({ state: z.literal('queued') }),
  z.object({ state: z.literal('copying'), doneBytes: z.number(), totalBytes: z.number() }),
  z.object({
    state: z.literal('ready'),
    contentsBytes: z
      .int()
      .min(1)
      .max(256 * 1024 ** 2),
    dataBytes: z.int().min(1),
    /** The zeros that follow the data. A file has megabytes of them, so they are not transferred. */
    paddingBytes: z.int().min(0),
    /** The limit of the orderer's NATS server, which may differ from the caller's. */
    payloadBytesMax: z.int().min(1024),
  }),
]);

export type DownloadStatus = z.output<typeof downloadStatusSchema>;

export const generateEphemeralKey = (): KeyPair => nodeCrypto.createSigner(randomBytes(SEED_BYTES));

export class DownloadCipher {
  readonly #id: Uint8Array;
  readonly #requestKey: Uint8Array;
  readonly #replyKey: Uint8Array;
  #counter = 0n;

  constructor(id: Uint8Array, signingSecret: Uint8Array, ephemeralSecret: Uint8Array) {
    const secret = Buffer.concat([signingSecret, ephemeralSecret]);
    const keys = Buffer.from(hkdfSync('sha256', secret, id, 'cairn-download-v1', 2 * KEY_BYTES));
    this.#id = id;
    this.#requestKey = keys.subarray(0, KEY_BYTES);
    this.#replyKey = keys.subarray(KEY_BYTES);
  }

  /** `decryptReply` returns null for anything but the orderer's reply to this request. */
  encryptRequest(step: DownloadStep) {
    const counter = ++this.#counter;
    const header = Buffer.alloc(HEADER_BYTES);
    header.set(this.#id);
    header.writeBigUInt64BE(counter, DOWNLOAD_ID_BYTES);
    const body = encrypt(this.#requestKey, counter, Buffer.from(JSON.stringify(step)));
    return {
      payload: Buffer.concat([header, body]),
      decryptReply: (reply: Uint8Array) => decrypt(this.#replyKey, counter, reply),
    };
  }

  /** Returns null for a forged or replayed request. Call `encryptReply` at most once. */
  decryptRequest(payload: Uint8Array) {
    if (payload.length < HEADER_BYTES) return null;
    const counter = Buffer.from(payload).readBigUInt64BE(DOWNLOAD_ID_BYTES);
    const body = decrypt(this.#requestKey, counter, payload.subarray(HEADER_BYTES));
    if (body === null || counter <= this.#counter) return null;
    this.#counter = counter;
    return { body, encryptReply: (reply: Uint8Array) => encrypt(this.#replyKey, counter, reply) };
  }
}

function nonceOf(counter: bigint): Uint8Array {
  const nonce = Buffer.alloc(NONCE_BYTES);
  nonce.writeBigUInt64BE(counter, NONCE_BYTES - 8);
  return nonce;
}

function encrypt(key: Uint8Array, counter: bigint, plaintext: Uint8Array): Uint8Array {
  const cipher = createCipheriv('aes-256-gcm', key, nonceOf(counter));
  return Buffer.concat([cipher.update(plaintext), cipher.final(), cipher.getAuthTag()]);
}

function decrypt(key: Uint8Array, counter: bigint, message: Uint8Array): Uint8Array | null {
  if (message.length < TAG_BYTES) return null;
  const decipher = createDecipheriv('aes-256-gcm', key, nonceOf(counter));
  decipher.setAuthTag(message.subarray(-TAG_BYTES));
  const plaintext = decipher.update(message.subarray(0, -TAG_BYTES));
  try {
    decipher.final();
    return plaintext;
  } catch {
    return null;
  }
}
