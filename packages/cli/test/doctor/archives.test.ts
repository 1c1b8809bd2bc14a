/** `cairn status` and `cairn doctor` report archive problems in the same words. */
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { describeCause } from '@cairn/platform';
import { makeAuthority } from '@cairn/test/support/authority';
import { temporaryFolder } from '@cairn/test/support/folder';
import { listenOnLoopback } from '@cairn/test/support/listen';
import { expect, onTestFinished, test } from 'vitest';
import { probeArchives, unreportedArchiveFindings } from '../../src/doctor/archives.ts';

async function archiveThatReturns(status: number): Promise<string> {
  const server = createServer((_, response) => void response.writeHead(status).end());
  onTestFinished(() => void server.close().closeAllConnections());
  return `http://127.0.0.1:${await listenOnLoopback(server)}`;
}

test.each([
  [403, 'notAllowed'],
  [404, 'missing'],
  [421, 'hostRejected'],
  [500, 'failed'],
] as const)(
  'status and doctor report the cause if an archive responds with %i',
  async (status, cause) => {
    const config = {
      name: 'orderer1',
      archive: [await archiveThatReturns(status)],
      keep: undefined,
    };
    const [ofStatus, ...others] = await unreportedArchiveFindings([config], []);
    expect(ofStatus?.message).toContain(
      `${config.archive[0]} cannot be read: ${describeCause(cause)}`,
    );
    expect(others).toEqual([]);
    expect((await probeArchives(config)).findings).toEqual([ofStatus]);
  },
);

test('a pruning orderer reports why it cannot read an archive', async () => {
  const config = { name: 'orderer1', archive: [await archiveThatReturns(403)], keep: '30d' };
  expect(await unreportedArchiveFindings([config], [])).toEqual([]);
});

test('orderers without an archive report nothing', async () => {
  expect(
    await unreportedArchiveFindings([{ name: 'orderer1', archive: [], keep: undefined }], []),
  ).toEqual([]);
});

test('status and doctor warn of an expiring archive certificate, even with pruning', async () => {
  const files = makeAuthority(temporaryFolder()).certify('archive', 'IP:127.0.0.1', 5);
  const [cert, key] = [files.certFile, files.keyFile].map((path) => readFileSync(path));
  const server = createSecureServer({ cert, key }, (_, response) => void response.end());
  onTestFinished(() => void server.close().closeAllConnections());
  const address = `https://127.0.0.1:${await listenOnLoopback(server)}`;
  const [found, ...others] = await unreportedArchiveFindings(
    [{ name: 'orderer1', archive: [address], keep: '30d' }],
    [],
  );
  expect(found).toMatchObject({ check: 'expiry', state: 'warning' });
  expect(found?.message).toMatch(
    /^The certificate "archive" of the archive .* expires on .*, in \d days/,
  );
  expect(others).toEqual([]);
});
