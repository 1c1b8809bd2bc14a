/**
 * Tests each CLI feature that reads over HTTP against a web server that returns something other
 * than the requested file. The error must not be misreported as a timeout, corrupt data or an
 * internal error.
 */
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { httpSource, readSmallFile } from '@cairn/archiver';
import { fetchFromLog, LightClient } from '@cairn/client/verification';
import { proveTransaction } from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { temporaryFolder } from '@cairn/test/support/folder';
import { listenDuringTest } from '@cairn/test/support/listen';
import { ModelChannel } from '@cairn/test/support/model-channel';
import { cairn } from '@cairn/test/support/session';
import { describeFailure } from '@cairn/toolkit';
import { boundedGet, proveWithWitness } from '@cairn/witness';
import { describe, expect, test } from 'vitest';

const PAGE = '\n<!DOCTYPE html>\n<title>Sign in</title>\n';

/**
 * `missingBytes`: the server announces this many more bytes than it sends, then closes the
 * connection.
 */
async function serverOf(status: number, body: string, missingBytes = 0): Promise<string> {
  const server = createServer((_, response) => {
    const length = body.length + missingBytes;
    response.writeHead(status, { 'content-type': 'text/html', 'content-length': length });
    if (missingBytes === 0) response.end(body);
    else response.write(body, () => response.destroy());
  });
  return `http://127.0.0.1:${await listenDuringTest(server)}`;
}

const channel = new ModelChannel();
channel.grow(3);
const { genesis } = channel;

const messageOf = (work: Promise<unknown>): Promise<string> =>
  work.then(String, (error: unknown) => describeFailure(error).message);

function proveAt(url: string, timeoutMs = 100): Promise<string> {
  const source = { crypto, read: channel.read, checkpoint: channel.checkpoint() };
  const prove = async () => proveTransaction(source, channel.blocks[2]!, 0, []);
  return proveWithWitness({ url, prove, fetch: async () => null, timeoutMs });
}

const readers: Readonly<Record<string, (url: string) => Promise<string>>> = {
  'cairn verify --archive': async (url) => {
    const file = join(temporaryFolder(), 'genesis');
    writeFileSync(file, genesis);
    return (await cairn(['verify', '--archive', url, '--genesis', file])).notes;
  },
  'cairn prove --witness': (url) => messageOf(proveAt(url)),
  'cairn witness --from': (url) => {
    const fetch = fetchFromLog(url, (address) => boundedGet(address, 30_000));
    return messageOf(new LightClient({ genesis, fetch }).update());
  },
  'a light client': (url) =>
    messageOf(new LightClient({ genesis, fetch: fetchFromLog(url) }).update()),
};

describe.each(Object.entries(readers))('%s', (_, read) => {
  test.each([
    ['a sign-in page', /answers with a web page/, 200, PAGE, 0],
    ['no content', /\(status 204\)/, 204, '', 0],
    ['a refusal', /does not allow it \(status 403\)/, 403, PAGE, 0],
    ['the error of a proxy', /answers with an error \(status 502\)/, 502, PAGE, 0],
    [
      'a truncated response',
      /: the (server closed the connection|connection was closed)/,
      200,
      'old',
      100,
    ],
  ])('reports %s', async (_, said, status, body, missingBytes) => {
    expect(await read(await serverOf(status, body, missingBytes))).toMatch(said);
  });

  test('does not report unparsable text as an internal error', async () => {
    expect(await read(await serverOf(200, 'OK'))).not.toMatch(/internal error/);
  });
});

test.each([
  [400, 'BAD_REPLY'],
  [429, 'NO_ANSWER'],
  [502, 'NO_ANSWER'],
])('status %i from a proxy is reported as %s', async (status, code) => {
  const url = await serverOf(status, PAGE);
  const archive = httpSource(url, new AbortController().signal);
  await expect(archive.open('checkpoint')).rejects.toMatchObject({ code });
  await expect(fetchFromLog(url)('checkpoint')).rejects.toMatchObject({ code });
  await expect(proveAt(url)).rejects.toMatchObject({ code });
});

test('the wait for a witness continues after a transient error', async () => {
  const statuses = [404, 502, 403];
  const server = createServer((_, response) => response.writeHead(statuses.shift()!).end());
  const url = `http://127.0.0.1:${await listenDuringTest(server)}`;
  await expect(proveAt(url, 60_000)).rejects.toThrow('status 403');
});

test('files are read even if the server sends all of them as text/html', async () => {
  const source = httpSource(await serverOf(200, 'the file'), new AbortController().signal);
  expect(String(await readSmallFile(source, 'checkpoint'))).toBe('the file');
});
