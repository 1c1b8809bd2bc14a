/** Produces the `block` events of event streams. Each block is encoded once for all streams. */
import type { ChannelClient } from '@cairn/client';
import type { HeaderJson } from '@cairn/ledger';
import { CairnError, type ErrorCode } from '@cairn/transport';
import type { BlockLog, LoggedBlock } from './block-log.ts';
import type { EventFormat, PendingEvent } from './event-cursor.ts';
import { eventText } from './event-stream.ts';

type EncodedHeader = LoggedBlock & PendingEvent;

const finalCodes: readonly ErrorCode[] = ['CHANNEL_MISMATCH', 'CHANNEL_REMOVED'];

const logs = new WeakMap<ChannelClient, BlockLog<EncodedHeader>>();

/** The event id is the block number, and the data is the block's JSON without transactions. */
export const blockEvent = (block: HeaderJson): string =>
  eventText('block', { status: 200, block }, `${block.number}`);

/**
 * If the channel is removed or replaced, the last event is `ended`, with the error as its data. Its
 * id includes the channel id, so a client that reconnects automatically is rejected instead of
 * resuming in a different ledger.
 */
export const blockFormat = (channel: ChannelClient): EventFormat<EncodedHeader> => ({
  logs,
  async *follow(options) {
    for await (const header of channel.followHeaders(options)) {
      const { number, hash, previousHash } = header;
      const text = blockEvent(header);
      const bytes = text.length;
      yield { number, hash, previousHash, memoryBytes: bytes, bytes, encode: () => text };
    }
  },
  select: (header) => header,
  progress: () => '',
  waiting: (reason) => eventText('waiting', reason),
  ended: (error, { number }) =>
    error instanceof CairnError && finalCodes.includes(error.code)
      ? eventText('ended', error.refusal, `${number}@${channel.channelId}`)
      : null,
});
