/** Applies the orderers' write rules to a planned record, so that a preview agrees with the import. */
import type { ChannelClient } from '@cairn/client';
import {
  brokenWriteRule,
  encodedTransactionBytes,
  encodeTransaction,
  SIGNATURE_BYTES,
  TRANSACTION_BYTES_MAX,
  type TxId,
  type WriteRules,
} from '@cairn/ledger';
import { type Rejection, rejection } from '@cairn/transport';
import type { Step } from './import-plan.ts';

/** Only the size of the signature matters, because the import would create a valid one. */
const signature = new Uint8Array(SIGNATURE_BYTES);

/** A preview changes nothing, so it may use rules that no leader has confirmed. */
export async function readWriteRules(
  channel: ChannelClient,
  signal: AbortSignal,
): Promise<WriteRules> {
  return (await channel.configuration({ signal })).config;
}

/**
 * Returns the rejection that a new record would get, or null. Orderers look up an id first, so the
 * rules do not apply to other records. `author` is the public key of the signer, if there is one.
 */
export function predictRejection(
  { id, bytes, action }: Step,
  rules: WriteRules,
  author: Uint8Array | null,
): Rejection | null {
  if (action !== 'submit') return null;
  const transaction = { id: id as TxId, payload: bytes, ...(author && { author, signature }) };
  if (encodedTransactionBytes(transaction) > TRANSACTION_BYTES_MAX) {
    return rejection('TRANSACTION_TOO_LARGE');
  }
  const encoded = encodeTransaction(transaction);
  const broken = brokenWriteRule(rules, encoded, 0, encoded.length, () => true);
  return broken && rejection(broken.code, broken.details);
}
