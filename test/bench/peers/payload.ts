/** The benchmark payloads, which are the same for both systems. */
import { randomBytes } from 'node:crypto';

/** Returns incompressible bytes. */
export function payloadOf(sizeBytes: number): Uint8Array {
  return new Uint8Array(randomBytes(sizeBytes));
}
