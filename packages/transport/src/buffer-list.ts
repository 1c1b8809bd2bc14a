/** A payload as a list of buffers, so that large arrays can be sent without concatenating them. */
export type Pieces = readonly Uint8Array[];

export type Payload = Uint8Array | Pieces;

/** Uses `Array.isArray`, because `instanceof Uint8Array` fails for bytes from another realm. */
export const isPieces = (payload: Payload): payload is Pieces => Array.isArray(payload);

export function bytesIn(payload: Payload): number {
  if (!isPieces(payload)) return payload.length;
  return payload.reduce((bytes, piece) => bytes + piece.length, 0);
}

/** Returns the payload as one buffer. Copies only if it has several pieces. */
export function joinPieces(payload: Payload): Uint8Array {
  if (!isPieces(payload)) return payload;
  return payload.length === 1 ? payload[0]! : Buffer.concat(payload);
}
