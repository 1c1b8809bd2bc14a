/** The rules for key names, versions and events, which appends and atomic batches share. */
import { isReservedId, KEY_PATTERN, utf8, VERSION_MAX } from '@cairn/ledger';
import { cairnError, isCount } from '@cairn/transport';
import { createCheck, describeType, malformed } from '../checks.ts';
import { jsonOf } from '../payload.ts';
import { bytesOf } from '../payload-input.ts';
import { checkSubmission } from './transactions.ts';

export const versionCheck = createCheck(
  (value) => isCount(value) && value < VERSION_MAX,
  `a version: a whole number from 0 to ${VERSION_MAX - 1}`,
);

export function checkKeyName(channel: string, name: string): void {
  if (typeof name !== 'string' || !KEY_PATTERN.test(name)) {
    const shown = typeof name === 'string' ? JSON.stringify(name.slice(0, 64)) : describeType(name);
    const message = `Invalid key: ${shown}. Use 1 to 52 letters, digits or the characters _.:- and start with a letter or digit.`;
    throw cairnError('BAD_ID', { channel, message });
  }
  if (!isReservedId(name)) return;
  const message = `Invalid key: "${name}". Keys that begin with config- are reserved, so choose another name.`;
  throw cairnError('RESERVED_ID', { channel, message });
}

export const eventIdIn = (payload: Uint8Array): unknown =>
  Reflect.get(Object(jsonOf({ payload })), 'eventId');

/**
 * Without an event id, two writers that both withdraw 5 would send identical bytes, and both would
 * get a receipt for a single withdrawal.
 */
export function requireEventId(payload: Uint8Array | string): string {
  checkSubmission({ payload });
  const bytes = typeof payload === 'string' ? utf8(payload) : bytesOf(payload);
  const eventId = eventIdIn(bytes);
  if (typeof eventId === 'string' && eventId !== '') return eventId;
  if (bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf) {
    throw malformed(
      'The payload of an append starts with a byte order mark, which JSON does not allow. Save it as UTF-8 without a BOM.',
    );
  }
  throw malformed(
    'The payload of an append must be a JSON object with a non-empty string eventId, such as {"eventId":"payment-17","amount":-5}. The eventId distinguishes a retry from another writer\'s event.',
  );
}
