/** Serves an archive directory over HTTP, for `cairn archive --serve`. */
import { statSync } from 'node:fs';
import type { RunningServer } from '@cairn/http';
import { usageError } from '@cairn/toolkit';

/** Starts the server. `at` is the address and port, such as `0.0.0.0:8000`. */
export async function serveArchive(
  directory: string,
  at: string,
  hosts: readonly string[],
): Promise<RunningServer> {
  if (!statSync(directory, { throwIfNoEntry: false })?.isDirectory()) {
    throw usageError(
      `The directory ${directory} does not exist. Create the archive with "cairn archive -c CHANNEL --to ${directory}".`,
    );
  }
  // Imported lazily, because copying blocks does not need an HTTP server.
  const { AllowedHosts, startServer } = await import('@cairn/http');
  const { archiveFiles } = await import('./archive-files.ts');
  const colon = at.lastIndexOf(':');
  const host = at.slice(0, colon).replace(/^\[(.*)\]$/, '$1');
  const port = Number(at.slice(colon + 1));
  const address = { host, port, setting: '', hosts: new AllowedHosts(hosts) };
  return await startServer(archiveFiles(directory), address);
}
