/**
 * Remembers the channel id in a position or a trusted state that the application has supplied.
 *
 * Such an id shows that the channel has existed, so silence means an outage or a removal, and not a
 * wrong name. The id may belong to an earlier ledger, and other calls share the pin, so it pins
 * nothing. It is stored here because every member of `ChannelPin` is public.
 */
import { parseEditedJson } from '@cairn/platform/edited-json';
import { type ChannelPin, isChannelId } from '../pin.ts';

const suppliedIds = new WeakMap<ChannelPin, string>();

/** Returns the pinned id, or else the last id that was supplied, or null. */
export const knownIdOf = (pin: ChannelPin): string | null =>
  pin.channelId ?? suppliedIds.get(pin) ?? null;

export function noteSuppliedId(pin: ChannelPin, channelId: unknown): void {
  if (isChannelId(channelId)) suppliedIds.set(pin, channelId);
}

export function noteSuppliedState(pin: ChannelPin, state: string | null | undefined): void {
  if (state == null || pin.channelId !== null) return;
  try {
    noteSuppliedId(pin, Object(parseEditedJson(state)).channelId);
  } catch {
    // The call that uses a damaged state reports the damage.
  }
}
