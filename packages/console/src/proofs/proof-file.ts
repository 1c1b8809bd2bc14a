/** Decodes and verifies saved proof files offline. */

import { trustFromGenesis } from '@cairn/client/internal';
import { verifyProof } from '@cairn/client/verification';
import {
  blockHash,
  decodeHeader,
  fromBase64,
  fromHex,
  LedgerError,
  nobleCrypto,
  parseOrigin,
  parseProof,
  toHex,
  type VerifiedProof,
} from '@cairn/ledger';
import { CairnError } from '@cairn/transport/errors';

export type ProofResult =
  | { readonly kind: 'valid'; readonly proof: VerifiedProof }
  /** The file refers to a different channel, where it may be valid. */
  | { readonly kind: 'elsewhere'; readonly why: string; readonly channelId: string }
  /**
   * `unchecked` means that block 0, the trusted state, a witness key or the policy is unusable.
   * `unwitnessed` means that the voters signed the proof, but the policy is not met.
   */
  | {
      readonly kind: 'false' | 'damaged' | 'no proof' | 'unchecked' | 'unwitnessed';
      readonly why: string;
    };

export interface TrustAnchors {
  readonly genesis: Uint8Array;
  readonly state?: string | undefined;
  readonly witnesses?: readonly string[];
  readonly policy?: string | undefined;
}

export type FileKind = 'proof' | 'genesis' | 'state' | 'policy';

/** Larger than any valid proof. */
export const PROOF_BYTES_MAX = 32 * 1024 * 1024;

const FIRST_LINE = 'tlog-proof@v1';
/** DOS commands such as `copy a+b c` append this end-of-file character. */
const DOS_END_OF_FILE = '\n\u001a';

/**
 * Decodes a file that an editor or mail client may have re-encoded. Guessing the wrong encoding is
 * harmless, because the signatures cover the text.
 */
export function textIn(bytes: Uint8Array): string {
  const text = new TextDecoder(encodingOf(bytes)).decode(bytes);
  return text.endsWith(DOS_END_OF_FILE) ? text.slice(0, -1) : text;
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

/** The first byte of every binary block. A text file never starts with this byte. */
const FIRST_BYTE_OF_BLOCKS = 0x01;

/** Decodes a block 0 that was saved in hex or base64. Returns any other content unchanged. */
export function genesisIn(bytes: Uint8Array): Uint8Array {
  const text = textIn(bytes).replaceAll(/\s/g, '');
  try {
    return /^[0-9a-f]+$/i.test(text) ? fromHex(text.toLowerCase()) : fromBase64(text);
  } catch {
    return bytes;
  }
}

/** Detects the kind of a file from its content, because users can easily mix up the files. */
export function kindOf(bytes: Uint8Array): FileKind | null {
  if (genesisIn(bytes)[0] === FIRST_BYTE_OF_BLOCKS) return 'genesis';
  // The comments of a policy can mention anything.
  const text = textIn(bytes).replace(/^[ \t]*#.*/gm, '');
  if (text.includes(FIRST_LINE)) return 'proof';
  if (text.includes('"configBlock"')) return 'state';
  return /^[ \t]*(log|witness|quorum)[ \t]/m.test(text) ? 'policy' : null;
}

/**
 * Only `verifyProof` can declare a proof valid. The other checks only find the best explanation for
 * a failure.
 */
export function checkProofFile(text: string, anchors: TrustAnchors): ProofResult {
  const { genesis, state, policy, witnesses = [] } = anchors;
  let channelId: string | null = null;
  try {
    channelId = toHex(trustFromGenesis(nobleCrypto, genesis).channelId);
    const optional = {
      ...(state !== undefined && { state }),
      ...(policy !== undefined && { policy }),
    };
    return { kind: 'valid', proof: verifyProof(text, { genesis, witnesses, ...optional }) };
  } catch (error) {
    const { cause, message } = error as Error;
    if (error instanceof CairnError && error.code === 'MALFORMED_REQUEST') {
      return { kind: 'unchecked', why: message };
    }
    const code = cause instanceof LedgerError ? cause.code : null;
    if (channelId === null || code === 'BAD_STATE' || code === 'BAD_POLICY') {
      const why = cause instanceof Error && channelId ? sentence(cause.message) : message;
      return { kind: 'unchecked', why };
    }
    if (code === 'POLICY_NOT_MET')
      return { kind: 'unwitnessed', why: sentence((cause as Error).message) };
    const advice = code === 'OTHER_HISTORY' ? RECOVERY_ADVICE : '';
    return findWrongFile(text, channelId) ?? { kind: 'false', why: message + advice };
  }
}

const RECOVERY_ADVICE =
  ' If the channel was recovered after an outage, ask an administrator for a new trusted state.';

function findWrongFile(text: string, channelId: string): ProofResult | null {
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
  if (origin instanceof LedgerError || found === null || found === channelId) return null;
  const why = `It refers to ${origin.channel} with the channel id ${found}, but block 0 has the channel id ${channelId}.`;
  return { kind: 'elsewhere', why, channelId: found };
}

/** The genesis block does not contain the channel id, because the id is that block's hash. */
function channelIdIn(bytes: Uint8Array): string | null {
  const header = decodeHeader(bytes);
  if (header instanceof LedgerError) return null;
  return toHex(header.number === 0 ? blockHash(nobleCrypto, bytes) : header.channelId);
}

const sentence = (message: string): string => `${message[0]!.toUpperCase()}${message.slice(1)}.`;
