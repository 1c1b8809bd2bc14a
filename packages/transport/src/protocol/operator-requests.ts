/**
 * The bytes that an operator signs to authorize one administrative request.
 *
 *   "cairn-operator-v1\0" | challenge | nonce | subject | payload
 *
 * Each field is preceded by its length (u32). The orderer's challenge limits the signature to one
 * process and one minute, and the sender's nonce limits it to one use. The subject contains the
 * prefix, the orderer's name and the verb.
 */
import { ByteWriter, encodeKey, type Signer, toHex, utf8 } from '@cairn/ledger';
import type { HeaderRecord } from '../bus.ts';
import { headerNames } from './subjects.ts';

export interface OperatorRequest {
  readonly challenge: string;
  readonly nonce: string;
  readonly subject: string;
  readonly payload: Uint8Array;
}

/** The number of random bytes in a challenge or a nonce. Both are sent in hex. */
export const CHALLENGE_BYTES = 16;

export function operatorSigningBytes(request: OperatorRequest): Uint8Array {
  const { challenge, nonce, subject, payload } = request;
  const writer = new ByteWriter().ascii('cairn-operator-v1\0');
  for (const field of [utf8(challenge), utf8(nonce), utf8(subject), payload]) {
    writer.u32(field.length).put(field);
  }
  return writer.finish();
}

/** Returns the headers that authorize a request. */
export const signOperatorRequest = (signer: Signer, request: OperatorRequest): HeaderRecord => ({
  [headerNames.challenge]: request.challenge,
  [headerNames.nonce]: request.nonce,
  [headerNames.author]: encodeKey(signer.publicKey),
  [headerNames.signature]: toHex(signer.sign(operatorSigningBytes(request))),
});
