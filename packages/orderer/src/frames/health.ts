/**
 * Encodes a health summary: all of one orderer's reports for another. Channels with the same health
 * share a group, so a healthy channel costs 40 bytes.
 *
 *   body  := continues u8 | groups, until the end of the body
 *   group := length u32 | health as JSON | count u16 | count x { channel id 32 | term u64 }
 *
 * `continues` is 0 in the first frame of a summary, and 1 in the others. Decoding never throws.
 */
import { utf8, utf8Decode } from '@cairn/ledger';
import { getOrCreate } from '@cairn/platform';
import { type ChannelHealth, parseHealth } from '@cairn/transport';
import type { FrameFault } from './bytes.ts';
import { channelIdBytes, type Frame, frameWriter, isOfNoChannel, noChannel } from './envelope.ts';

const groupHeaderBytes = 4 + 2;
const entryBytes = channelIdBytes + 8;
const groupEntriesMax = 0xffff;

export interface HealthReport {
  /** After decoding, this is a view of the payload. */
  readonly channelId: Uint8Array;
  readonly term: number;
  readonly health: ChannelHealth;
}

export interface EncodedHealthReport extends Omit<HealthReport, 'health'> {
  readonly json: string;
}

export interface HealthFrame {
  readonly continues: boolean;
  readonly reports: readonly HealthReport[];
}

/** Returns at least one frame, because an empty summary withdraws the earlier reports. */
export function encodeHealth(
  directory: number,
  reports: readonly EncodedHealthReport[],
  payloadBytesMax: number,
): readonly Uint8Array[] {
  const origin = { channelId: noChannel, node: 0, directory };
  const groups = new Map<string, EncodedHealthReport[]>();
  for (const report of reports) getOrCreate(groups, report.json, () => []).push(report);
  const frames: Uint8Array[] = [];
  let writer = frameWriter('health', origin).u8(0);
  for (const [json, waiting] of groups) {
    const bytes = utf8(json);
    const capacity = () =>
      Math.floor((payloadBytesMax - writer.length - groupHeaderBytes - bytes.length) / entryBytes);
    while (waiting.length > 0) {
      if (capacity() < 1) {
        frames.push(writer.finish());
        writer = frameWriter('health', origin).u8(1);
      }
      // A report that fits in no frame is omitted, which the receiver shows as unknown health.
      if (capacity() < 1) break;
      const entries = waiting.splice(0, Math.min(groupEntriesMax, capacity()));
      writer.u32(bytes.length).put(bytes).u16(entries.length);
      for (const { channelId, term } of entries) writer.put(channelId).u64(term);
    }
  }
  return [...frames, writer.finish()];
}

export function decodeHealth(frame: Frame): HealthFrame | FrameFault {
  if (frame.kind !== 'health') return 'unknownKind';
  if (!isOfNoChannel(frame)) return 'badField';
  const reader = frame.body;
  const flags = reader.u8();
  reader.expect(flags <= 1, 'unknownFlags');
  const reports: HealthReport[] = [];
  while (reader.remaining > 0 && reader.fault === null) {
    const health = parseHealth(utf8Decode(reader.take(reader.u32())));
    if (health === null) return reader.fault ?? 'badField';
    for (let count = reader.u16(); count > 0 && reader.fault === null; count--) {
      reports.push({ channelId: reader.take(channelIdBytes), term: reader.u64(), health });
    }
  }
  return reader.fault ?? { continues: flags === 1, reports };
}
