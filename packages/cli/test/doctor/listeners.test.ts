import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { examineAccess } from '../../src/doctor/orderer.ts';

test.each([
  ['0.0.0.0', 200, ['warning']],
  ['0.0.0.0', 401, []],
  ['127.0.0.1', 200, []],
])(
  'a REST API on %s that answers %i to a request without a token is rated %j',
  async (host, status, states) => {
    const server = createServer((_, response) => response.writeHead(status).end('{}'));
    await new Promise<void>((resolve) => server.listen(0, host, resolve));
    onTestFinished(() => void server.close());
    const { port } = server.address() as AddressInfo;
    const timeouts = { headersTimeoutMs: 1_000, bodyTimeoutMs: 1_000, idleTimeoutMs: 1_000 };
    const http = { host, port, allowedHosts: [], ...timeouts };
    const findings = await examineAccess({ name: 'orderer1', http });
    expect(findings.map(({ state }) => state)).toEqual(states);
  },
);
