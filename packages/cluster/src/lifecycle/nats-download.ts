/**
 * Downloads the official nats-server release. The archive's size is limited during both download
 * and decompression. It is not opened until its SHA-256 matches, and only the executable is
 * extracted.
 */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { gunzipSync } from 'node:zlib';
import { classifyError, classifyStatus, describeCause } from '@cairn/platform';
import { FileError, removeFile, writeFile } from '@cairn/platform/files';
import { platformName } from '@cairn/platform/system';
import { CommandError, unavailable } from '@cairn/toolkit';

/** Overrides the pinned release, for a mirror, another version or another platform. */
export interface NatsDownload {
  readonly url?: string | undefined;
  readonly sha256?: string | undefined;
}

const PINNED_VERSION = 'v2.15.3';

const pinnedArchives: Readonly<Record<string, { readonly name: string; readonly sha256: string }>> =
  {
    'linux-x64': {
      name: 'linux-amd64',
      sha256: '32e18c1e78d7ef4f86e483070eef3abb2647c3d4d67e29668077c7ad81da0797',
    },
    'linux-arm64': {
      name: 'linux-arm64',
      sha256: '4a2088b3ec7103bf79d6484f55e80ab5d10204811d9ae6f7a33e8544d98dd45d',
    },
  };

interface Archive {
  readonly url: string;
  readonly sha256: string;
}

/** Returns the archive to download, or null if no URL or checksum is known for the platform. */
export function archiveFor(
  { url, sha256 }: NatsDownload,
  platform = platformName(),
): Archive | null {
  const release = pinnedArchives[platform];
  const expected = sha256 ?? release?.sha256;
  const address =
    url ??
    (release &&
      `https://github.com/nats-io/nats-server/releases/download/${PINNED_VERSION}/nats-server-${PINNED_VERSION}-${release.name}.tar.gz`);
  if (address === undefined || expected === undefined) return null;
  return { url: address, sha256: expected.toLowerCase() };
}

const ARCHIVE_BYTES_MAX = 32 * 1024 * 1024;
const UNPACKED_BYTES_MAX = 256 * 1024 * 1024;
/** The download is aborted after this long without data. */
const SILENCE_TIMEOUT_MS = 20_000;
const PROGRESS_EVERY_MS = 1_000;

const megabytes = (bytes: number): string => (bytes / 1_000_000).toFixed(1);

async function receive(url: string, progress: (step: string) => void): Promise<Buffer> {
  const silence = new AbortController();
  const timer = setTimeout(
    () => silence.abort(new Error(`the server sent nothing for ${SILENCE_TIMEOUT_MS / 1000} s`)),
    SILENCE_TIMEOUT_MS,
  );
  try {
    const response = await fetch(url, { signal: silence.signal });
    if (!response.ok || response.body === null) {
      const { cause } = classifyStatus(response.status);
      throw new Error(`the server returned ${response.status}: ${describeCause(cause)}`);
    }
    const total = Number(response.headers.get('content-length') ?? 0);
    const of = total > 0 ? ` of ${megabytes(total)}` : '';
    const parts: Uint8Array[] = [];
    let bytes = 0;
    let shownAtMs = performance.now();
    for await (const part of response.body) {
      timer.refresh();
      bytes += part.length;
      if (bytes > ARCHIVE_BYTES_MAX) {
        throw new Error(`it is larger than ${megabytes(ARCHIVE_BYTES_MAX)} MB`);
      }
      parts.push(part);
      if (performance.now() - shownAtMs < PROGRESS_EVERY_MS) continue;
      shownAtMs = performance.now();
      progress(`received ${megabytes(bytes)}${of} MB`);
    }
    return Buffer.concat(parts);
  } finally {
    clearTimeout(timer);
  }
}

/** Uses curl, because `fetch` ignores proxy variables. Returns null without a proxy, or on failure. */
function receiveThroughProxy(url: string): Buffer | null {
  const hasProxy = Object.entries(process.env).some(
    ([name, value]) => /^(https?|all)_proxy$/i.test(name) && value,
  );
  if (!hasProxy) return null;
  const seconds = `${SILENCE_TIMEOUT_MS / 1000}`;
  const limits = ['--connect-timeout', seconds, '--speed-time', seconds];
  const { stdout, status, error } = spawnSync('curl', ['-fL#', ...limits, '--url', url], {
    stdio: ['ignore', 'pipe', 'inherit'],
    maxBuffer: ARCHIVE_BYTES_MAX,
  });
  return status === 0 && error === undefined ? stdout : null;
}

const TAR_BLOCK_BYTES = 512;

function extractExecutable(tar: Buffer): Buffer | null {
  for (let offset = 0; offset + TAR_BLOCK_BYTES <= tar.length;) {
    const text = (start: number, length: number): string =>
      tar.toString('latin1', offset + start, offset + start + length).replace(/\0.*$/s, '');
    const size = Number.parseInt(text(124, 12), 8);
    if (!(size >= 0)) return null;
    const isFile = ['', '0'].includes(text(156, 1));
    const start = offset + TAR_BLOCK_BYTES;
    if (isFile && /(^|\/)nats-server$/.test(text(0, 100))) {
      return start + size <= tar.length ? tar.subarray(start, start + size) : null;
    }
    offset = start + Math.ceil(size / TAR_BLOCK_BYTES) * TAR_BLOCK_BYTES;
  }
  return null;
}

/** Unwraps the cause of a `fetch` error, whose own message is only "fetch failed". */
function reasonOf(error: unknown): string {
  const { message, cause } = error as Error;
  return cause === undefined ? message : classifyError(cause).text;
}

/** Writes the executable to `path`. On failure, throws `NATS_SERVER_MISSING` and leaves no file. */
export async function downloadNatsServer(
  path: string,
  { url, sha256 }: Archive,
  progress: (step: string) => void,
): Promise<void> {
  progress(`downloading nats-server from ${url} to ${path}`);
  try {
    const archive = receiveThroughProxy(url) ?? (await receive(url, progress));
    const found = createHash('sha256').update(archive).digest('hex');
    if (found !== sha256) {
      throw new Error(`the archive's SHA-256 is ${found}, expected ${sha256}`);
    }
    const program = extractExecutable(gunzipSync(archive, { maxOutputLength: UNPACKED_BYTES_MAX }));
    if (program === null) throw new Error('the archive does not contain nats-server');
    // A replaced file would keep its mode, which may not allow execution.
    removeFile(path);
    writeFile(path, program, { mode: 0o755 });
    if (spawnSync(path, ['--version'], { stdio: 'ignore' }).status === 0) return;
    removeFile(path);
    throw new Error('the executable does not run on this machine');
  } catch (error) {
    if (error instanceof CommandError || error instanceof FileError) throw error;
    const message = `Cannot download nats-server from ${url}: ${reasonOf(error)}.`;
    throw unavailable('NATS_SERVER_MISSING', message);
  }
}
