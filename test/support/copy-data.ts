/** Copies a data directory. It skips a killed orderer's lock socket, which Node.js cannot copy. */
import { cpSync } from 'node:fs';

export function copyData(from: string, to: string): void {
  cpSync(from, to, { recursive: true, filter: (path) => !path.endsWith('.socket') });
}
