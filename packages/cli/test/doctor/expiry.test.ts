import { makeAuthority } from '@cairn/test/support/authority';
import { temporaryFolder } from '@cairn/test/support/folder';
import { startNatsServer } from '@cairn/test/support/nats-server';
import { expect, test } from 'vitest';
import { checkExpiry, examineNatsServer } from '../../src/doctor/nats.ts';

const DAY_MS = 86_400_000;

test.each([
  [-1, ['problem', 'It expired on 2026-01-09: no orderer or client can connect with it.']],
  [
    5,
    [
      'warning',
      'It expires on 2026-01-15, in 5 days. After that, no orderer or client can connect with it.',
    ],
  ],
  [30, ['ok', 'It expires on 2026-02-09, in 30 days.']],
  [Number.POSITIVE_INFINITY, undefined],
])('the expiry check rates a credential that expires in %s days', (days, expected) => {
  const nowMs = Date.UTC(2026, 0, 10);
  const given = {
    subject: 'nats',
    what: 'It',
    remedy: 'Renew it.',
    expiresMs: nowMs + days * DAY_MS,
  };
  const [finding] = checkExpiry(given, nowMs);
  expect(finding && [finding.state, finding.message]).toEqual(expected);
});

/**
 * `deploy/systemd/nats-server.service` copies the certificates for the server only when it starts.
 */
test('a renewed certificate needs a NATS server restart, not a reload', async () => {
  const { certFile, keyFile } = makeAuthority(temporaryFolder()).certify('nats', 'IP:127.0.0.1', 5);
  const files = { cert_file: certFile, key_file: keyFile };
  const server = await startNatsServer({ configuration: `tls: ${JSON.stringify(files)}` });
  try {
    const found = await examineNatsServer(server.url, 'Start it.');
    const { state, remedy } = found.find(({ check }) => check === 'expiry')!;
    expect(state).toBe('warning');
    expect(remedy).toMatch(/^Renew it on the server, then restart nats-server\b/);
  } finally {
    await server.stop();
  }
});
