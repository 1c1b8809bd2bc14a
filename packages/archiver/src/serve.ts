/** `cairn archive --serve`: a small web server for the directory. */
import { statSync } from 'node:fs';
import type { RunningServer } from '@cairn/gateway';
import { usageError } from '@cairn/toolkit';

/** `at`: address and port, such as `0.0.0.0:8000`. */
export async function serveArchive(
  directory: string,
  at: string,
  hosts: readonly string[],
): Promise<RunningServer> {
  if (!statSync(directory, { throwIfNoEntry: false })?.isDirectory()) {
    throw usageError(
      `There is no directory ${directory} yet: "cairn archive -c CHANNEL --to ${directory}" makes it.`,
    );
  }
  // Loaded only here: a copy needs no HTTP server.
  const { AllowedHosts, archiveFiles, startServer } = await import('@cairn/gateway');
  const colon = at.lastIndexOf(':');
  const host = at.slice(0, colon).replace(/^\[(.*)\]$/, '$1');
  const port = Number(at.slice(colon + 1));
  const address = { host, port, setting: '', hosts: new AllowedHosts(hosts) };
  return await startServer(archiveFiles(directory), address);
}
