/**
 * Adds the block's timestamp to a receipt without breaking applications written for earlier
 * releases.
 *
 * Those applications may check a receipt's keys, or compare it with a literal, a spread copy or a
 * `structuredClone`. The receipt therefore remains a plain object (`deepStrictEqual` compares
 * prototypes), and `timestampMs` is not enumerable. Its JSON does include the timestamp, to match
 * the REST API and `cairn submit --json`.
 */
import type { Receipt } from '@cairn/transport';

/** Converts a receipt received from an orderer. Older orderers do not send a timestamp. */
export function withBlockTime(receipt: Receipt): Receipt {
  const { status, channel, channelId, id, block, index, blockHash, duplicate } = receipt;
  const { timestampMs } = receipt;
  if (timestampMs === undefined) return receipt;
  // Copy only known fields, so that the keys stay the same if a newer orderer adds more.
  const plain = { status, channel, channelId, id, block, index, blockHash, duplicate };
  Object.defineProperty(plain, 'timestampMs', hiddenProperty(timestampMs));
  return Object.defineProperty(plain, 'toJSON', TO_JSON);
}

/**
 * Describes a non-enumerable property. It is writable because an existing application may assign to
 * a field with the same name, and that must not throw.
 */
const hiddenProperty = (value: unknown): PropertyDescriptor => ({
  value,
  writable: true,
  configurable: true,
});

const TO_JSON = hiddenProperty(function toJSON(this: Receipt): object {
  return Object.assign({}, this, { timestampMs: this.timestampMs });
});
