/** Decodes and verifies saved proof files offline. */
import { verifyProof } from '@cairn/client/verification';
import {
  blockHash,
  decodeHeader,
  LedgerError,
  nobleCrypto,
  parseOrigin,
  parseProof,
  toHex,
  type VerifiedProof,
} from '@cairn/ledger';

export type ProofVerdict =
  | { readonly kind: 'valid'; readonly proof: VerifiedProof }
  /** Signed with keys that have since been replaced. Valid only if the channel has this block. */
  | { readonly kind: 'old'; readonly proof: VerifiedProof }
  /** The file refers to a different channel, where it may be valid. */
  | { readonly kind: 'elsewhere'; readonly channel: string; readonly channelId: string }
  | { readonly kind: 'false' | 'damaged' | 'no proof'; readonly why: string };

export interface ProofChannel {
  readonly channelId: string;
  readonly genesis: Uint8Array;
  /** The trusted state of a light client that follows the channel. */
  readonly state?: string | undefined;
}

/** Larger than any valid proof. */
export const PROOF_BYTES_MAX = 32 * 1024 * 1024;

const FIRST_LINE = 'tlog-proof@v1';
/** DOS commands such as `copy a+b c` append this end-of-file character. */
const DOS_END = '\n\u001a';

/**
 * Decodes a file that an editor or mail client may have re-encoded. Guessing the wrong encoding is
 * harmless, because the signatures cover the text.
 */
export function textIn(bytes: Uint8Array): string {
  const text = new TextDecoder(encodingOf(bytes)).decode(bytes);
  return text.endsWith(DOS_END) ? text.slice(0, -1) : text;
}

function encodingOf(bytes: Uint8Array): string {
  const [first, second] = bytes;
  // Detect UTF-16 from the byte order mark, or from the zero byte in the proof's first ASCII
  // letter.
  if ((first === 0xff && second === 0xfe) || second === 0) return 'utf-16le';
  if ((first === 0xfe && second === 0xff) || first === 0) return 'utf-16be';
  try {
    new TextDecoder('utf-8', { fatal: true }).decode(bytes);
    return 'utf-8';
  } catch {
    return 'windows-1252';
  }
}

export function checkProofFile(
  text: string,
  { channelId, genesis, state }: ProofChannel,
): ProofVerdict {
  const parsed = parseProof(nobleCrypto, text);
  if (parsed instanceof LedgerError) {
    const kind = text.includes(FIRST_LINE) ? 'damaged' : 'no proof';
    return { kind, why: sentence(parsed.message) };
  }
  const { content, checkpoint } = parsed;
  if (content.kind !== 'transaction') {
    return { kind: 'no proof', why: 'It proves a block, not a transaction.' };
  }
  const origin = parseOrigin(checkpoint.origin);
  const found = channelIdIn(content.header);
  if (!(origin instanceof LedgerError) && found !== null && found !== channelId) {
    return { kind: 'elsewhere', channel: origin.channel, channelId: found };
  }
  try {
    const proof = verifyProof(text, { genesis, ...(state !== undefined && { state }) });
    return { kind: 'valid', proof };
  } catch (error) {
    const { cause, message } = error as Error;
    const isOld = cause instanceof LedgerError && cause.code === 'OLD_KEYS';
    if (isOld) return { kind: 'old', proof: verifyProof(text, { genesis }) };
    return { kind: 'false', why: message };
  }
}

/** The genesis block does not contain the channel id, because the id is that block's hash. */
function channelIdIn(bytes: Uint8Array): string | null {
  const header = decodeHeader(bytes);
  if (header instanceof LedgerError) return null;
  return toHex(header.number === 0 ? blockHash(nobleCrypto, bytes) : header.channelId);
}

const sentence = (message: string): string => `${message[0]!.toUpperCase()}${message.slice(1)}.`;
