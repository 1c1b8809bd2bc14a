/** Encodes arbitrary heartbeats into frames, as an orderer does. */
import {
  type Heartbeat,
  HeartbeatFrameWriter,
  NO_START,
  type SenderState,
} from '@cairn/orderer/frames';

/** Returns frames of at most `payloadBytesMax`, or one empty frame if there are no heartbeats. */
export function encodeHeartbeatFrames(
  of: Omit<SenderState, 'own' | 'known'> &
    Partial<SenderState> & { readonly directory: number; readonly requestsClock?: boolean },
  heartbeats: readonly Heartbeat[],
  payloadBytesMax: number,
): readonly Uint8Array[] {
  const sender = { own: NO_START, known: NO_START, ...of };
  const writer = new HeartbeatFrameWriter(sender.directory);
  for (const heartbeat of heartbeats) writer.add(heartbeat, payloadBytesMax);
  if (heartbeats.length > 0) return writer.take(() => sender);
  return [writer.frameWithoutHeartbeats(sender, sender.requestsClock ?? false)];
}
