/**
 * Resolves with a receipt once a quorum of orderers has the event on disk.
 *
 * A repeated event must have the same id, bytes and author. Take the id and the time from your own
 * data, such as the request, and give every instance of the service the same signing key.
 *
 * A background job can pass `{ untilCommitted: true }` to wait out an outage or a freeze. A waiting
 * event exists only in this process, so limit how many you accept at a time.
 */
export async function record(trail, { id, time, actor, action }, options = { timeoutMs: 10_000 }) {
  // The library would generate a missing id, so a repeated event would be stored twice.
  if (id === undefined) throw new TypeError('An event needs an id.');
  return await trail.submit(JSON.stringify({ time, actor, action }), { ...options, id });
}
