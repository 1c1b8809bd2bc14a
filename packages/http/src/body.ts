/** Reads a request body up to a size limit, without trusting Content-Length. */

/** Returns null if the body exceeds `bytesMax` or the connection is lost before the body ends. */
export async function readBody(request: Request, bytesMax: number): Promise<Uint8Array | null> {
  if (Number(request.headers.get('Content-Length') ?? 0) > bytesMax) return null;
  if (request.body === null) return new Uint8Array(0);
  const parts: Uint8Array[] = [];
  let bytes = 0;
  const reader = request.body.getReader();
  for (;;) {
    const part = await reader.read().catch(() => null);
    if (part === null) return null;
    const { done, value } = part;
    if (done) return Buffer.concat(parts, bytes);
    bytes += value.length;
    if (bytes > bytesMax) return null;
    parts.push(value);
  }
}
