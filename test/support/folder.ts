/** Creates a temporary directory that is removed after the test, or by another hook. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';

export function temporaryFolder(onEnd: (remove: () => void) => void = onTestFinished): string {
  const folder = mkdtempSync(join(tmpdir(), 'cairn-cli-'));
  onEnd(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}
