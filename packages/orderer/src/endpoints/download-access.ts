/**
 * Decides who may download a backup from an orderer that has no `operators` setting.
 *
 * A backup bypasses the NATS permissions of every channel, so the request needs more than a login. It
 * must be signed by the orderer's own key, or by a key that all admins policies list.
 */
import { encodeKey } from '@cairn/ledger';
import type { OrdererRecord } from '../peers/orderer-record.ts';

/** Returns null if the key may download, and otherwise the reason. */
export function checkDownloadKey(
  orderer: Pick<OrdererRecord, 'signer' | 'store' | 'channel'>,
  key: string,
): string | null {
  const { signer, store } = orderer;
  if (key === encodeKey(signer.publicKey)) return null;
  if (store.unreadable.length > 0) return 'The administrators of a damaged channel are unknown.';
  let isListed = false;
  for (const { name } of store.channels()) {
    const channel = orderer.channel(name);
    if (channel === undefined) return `${name} is not open, so its administrators are unknown.`;
    const { admins } = channel.config.policies;
    if (admins === undefined) continue;
    if (!admins.keys.includes(key)) return `The key ${key} is not an administrator of ${name}.`;
    isListed = true;
  }
  return isListed ? null : 'The orderer has no channel with administrators.';
}
