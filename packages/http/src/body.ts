/** Reads a request body up to a size limit, without trusting Content-Length. */
import type { IncomingMessage } from 'node:http';

/**
 * Returns null if the body exceeds `bytesMax` or the connection is lost before the body ends. Reads
 * the Node.js stream, because wrapping it in a web stream costs more than the rest of a submission.
 */
export async function readBody(
  request: IncomingMessage,
  bytesMax: number,
): Promise<Uint8Array | null> {
  if (Number(request.headers['content-length'] ?? 0) > bytesMax || request.destroyed) return null;
  return await new Promise((resolve) => {
    const parts: Uint8Array[] = [];
    let bytes = 0;
    request.on('data', (part: Uint8Array) => {
      bytes += part.length;
      if (bytes <= bytesMax) parts.push(part);
      else resolve(null);
    });
    request.on('end', () => resolve(bytes > bytesMax ? null : Buffer.concat(parts.splice(0))));
    request.on('close', () => resolve(null));
  });
}
