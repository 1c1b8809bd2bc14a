/**
 * Reads a request body. A payload is committed permanently, so a body is returned only if it matches
 * everything that the request states about it.
 */
import { CairnError, cairnError } from '@cairn/transport';
import { throttled } from './callers.ts';
import { checkDigest } from './content-digest.ts';
import type { ServerEnvironment } from './server.ts';

/**
 * Returns null if the body exceeds `bytesMax` or the connection fails before the body ends. Throws
 * `BODY_MISMATCH`, or `THROTTLED` if the caller's memory quota cannot hold `copies` copies.
 */
export async function readBody(
  bindings: ServerEnvironment['Bindings'],
  bytesMax: number,
  copies = 1,
): Promise<Uint8Array | null> {
  const { incoming, caller } = bindings;
  const header = incoming.headers['content-length'];
  const announcedBytes = header === undefined ? null : Number(header);
  if ((announcedBytes ?? 0) > bytesMax || incoming.destroyed) return null;
  if (!caller.reserve(copies * (announcedBytes ?? 0))) throw new CairnError(throttled());
  // A chunked body is charged as it arrives.
  const admit = (bytes: number) => announcedBytes !== null || caller.reserve(copies * bytes);
  const body = await collect(bindings, bytesMax, admit);
  // Bytes beyond Content-Length are parsed as a malformed request, which aborts the signal.
  if (body === null || caller.signal.aborted) return null;
  if (announcedBytes !== null && body.length !== announcedBytes) {
    const message = `The body has ${body.length} bytes, but its Content-Length is ${announcedBytes}. Send the request again.`;
    throw cairnError('BODY_MISMATCH', { message });
  }
  for (const fields of [incoming.headers, incoming.trailers]) {
    const { 'content-digest': content, 'repr-digest': representation } = fields;
    if (content !== undefined) checkDigest('Content-Digest', String(content), body);
    if (representation !== undefined) checkDigest('Repr-Digest', String(representation), body);
  }
  return body;
}

/**
 * Reads the Node.js stream, because a web stream costs more than the rest of a submission. The stream
 * stays paused: a small body has usually arrived already, and flowing would add three ticks.
 */
function collect(
  { incoming }: ServerEnvironment['Bindings'],
  bytesMax: number,
  admit: (bytes: number) => boolean,
): Promise<Uint8Array | null> {
  return new Promise((resolve, reject) => {
    /** Null once the promise is settled. */
    let parts: Uint8Array[] | null = [];
    let bytes = 0;
    const drain = (): void => {
      // Only null means that the buffer is empty: Node.js 26 returns one chunk for each call.
      for (let part = incoming.read(); part !== null; part = incoming.read()) {
        // After a rejection, the rest is discarded, so that the client receives the response.
        if (parts === null) continue;
        bytes += part.length;
        if (bytes <= bytesMax && admit(part.length)) parts.push(part);
        else {
          parts = null;
          if (bytes > bytesMax) resolve(null);
          else reject(new CairnError(throttled()));
        }
      }
      if (parts === null || !incoming.complete) return;
      resolve(Buffer.concat(parts));
      parts = null;
    };
    drain();
    if (incoming.complete) return;
    incoming.on('readable', drain);
    incoming.on('close', () => parts && resolve(null));
  });
}
