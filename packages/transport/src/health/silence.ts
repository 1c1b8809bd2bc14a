/**
 * Defines when one orderer hears another. Each orderer counts the seconds since a peer's last
 * heartbeat frame, and reports them in `Cairn-Peer-Silence`.
 */

/**
 * An idle peer sends a frame at least every two seconds. With any jitter, such a gap can include three
 * of the moments at which the seconds are counted.
 */
export const SILENT_SECONDS_MIN = 4;

export const isHeard = (silentSeconds: number): boolean => silentSeconds < SILENT_SECONDS_MIN;

/**
 * Whether a silence has lasted so long that every other orderer would have noticed it too if the peer
 * were down. If one of them still hears the peer, the route is at fault.
 */
export const isLongSilent = (silentSeconds: number): boolean =>
  silentSeconds >= 2 * SILENT_SECONDS_MIN - 1;
