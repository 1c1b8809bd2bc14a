/**
 * Serves the archives in a directory as static files. Only the files that `cairn archive` writes
 * are served.
 *
 * Before an orderer prunes a block, it reads the archived file back with a nonce. Each response
 * echoes that nonce, so the orderer can detect a cached response regardless of how the cache is
 * configured.
 */

import { statSync } from 'node:fs';
import { access, constants } from 'node:fs/promises';
import { join } from 'node:path';
import {
  AllowedHosts,
  allowMethods,
  rejectWith,
  type ServerEnvironment,
  startServer,
} from '@cairn/http';
import { errnoOf, FileError, resolveLinks } from '@cairn/platform/files';
import { usageError } from '@cairn/toolkit';
import { serveStatic } from '@hono/node-server/serve-static';
import { Hono } from 'hono';

/** Matches archive files only, which excludes temporary and unrelated files in the directory. */
const ARCHIVE_PATH_PATTERN =
  /^\/(place|[0-9a-f]{64}\/(checkpoint|(handover|blocks|tile)(\/[0-9a-z]+)+(\.p\/\d+)?))$/;

/** Matches the files that C2SP defines as text. All others are binary. */
const TEXT_FILE_PATTERN = /\/(place|checkpoint|handover\/\d+)$/;

/** The query parameter that carries the nonce, and the response header that echoes it. */
const NONCE_NAME = 'x-cairn-question';
const NONCE_PATTERN = /^[0-9a-f]{1,64}$/;

/** Starts the server of `cairn archive --serve`. `at` is an address such as `0.0.0.0:8000`. */
export function serveArchive(directory: string, at: string, hosts: readonly string[]) {
  if (!statSync(directory, { throwIfNoEntry: false })?.isDirectory()) {
    throw usageError(
      `The directory ${directory} does not exist. Create the archive with "cairn archive -c CHANNEL --to ${directory}".`,
    );
  }
  const colon = at.lastIndexOf(':');
  const host = at.slice(0, colon).replace(/^\[(.*)\]$/, '$1');
  const port = Number(at.slice(colon + 1));
  const address = { host, port, setting: '', hosts: new AllowedHosts(hosts) };
  return startServer(archiveFiles(directory), address);
}

export function archiveFiles(directory: string): Hono<ServerEnvironment> {
  const app = new Hono<ServerEnvironment>();
  const files = serveStatic<ServerEnvironment>({ root: directory });
  app.get('*', async (context, next) => {
    const { path } = context.req;
    if (!ARCHIVE_PATH_PATTERN.test(path)) return await next();
    const found = (await isReadPermitted(directory, path))
      ? await files(context, async () => {})
      : null;
    const response = found ?? rejectWith(found === null ? 'NOT_ALLOWED' : 'NOT_FOUND');
    const nonce = context.req.query(NONCE_NAME) ?? '';
    const { headers } = response;
    // Caches must revalidate, because the checkpoint is replaced regularly and a damaged file can
    // be rewritten.
    headers.set('Cache-Control', 'no-cache');
    headers.set(NONCE_NAME, NONCE_PATTERN.test(nonce) ? nonce : 'none');
    // Caches forward range requests only if the full response advertises range support.
    headers.set('Accept-Ranges', 'bytes');
    if (found && TEXT_FILE_PATTERN.test(path))
      headers.set('Content-Type', 'text/plain; charset=utf-8');
    return response;
  });
  allowMethods(app, '*', ['GET']);
  app.notFound(() => rejectWith('NOT_FOUND'));
  return app;
}

/**
 * Returns false only if permission is denied, so that an unreadable file is not reported as
 * missing. For root, a symbolic link that another user controls also counts as denied.
 */
async function isReadPermitted(directory: string, path: string): Promise<boolean> {
  try {
    await access(resolveLinks(join(directory, path)), constants.R_OK);
    return true;
  } catch (error) {
    return !(error instanceof FileError || ['EACCES', 'EPERM'].includes(errnoOf(error)));
  }
}
