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

/** Reads the Node.js stream, because a web stream costs more than the rest of a submission. */
function collect(
  { incoming }: ServerEnvironment['Bindings'],
  bytesMax: number,
  admit: (bytes: number) => boolean,
): Promise<Uint8Array | null> {
  return new Promise((resolve, reject) => {
    let parts: Uint8Array[] | null = [];
    let bytes = 0;
    // After a rejection, the rest is read and discarded, so that the client receives the response.
    incoming.on('data', (part: Uint8Array) => {
      if (parts === null) return;
      bytes += part.length;
      if (bytes <= bytesMax && admit(part.length)) return void parts.push(part);
      parts = null;
      if (bytes > bytesMax) resolve(null);
      else reject(new CairnError(throttled()));
    });
    incoming.on('end', () => resolve(parts && Buffer.concat(parts.splice(0))));
    incoming.on('close', () => resolve(null));
  });
}
