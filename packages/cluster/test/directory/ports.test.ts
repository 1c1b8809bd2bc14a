import { createServer } from 'node:net';
import { listenDuringTest } from '@cairn/test/support/listen';
import { findFreePorts } from '@cairn/test/support/ports';
import { expect, test } from 'vitest';
import { choosePorts, requireFreePorts } from '../../src/directory/ports.ts';

test('orderer i gets the base port plus i', async () => {
  const { http } = await findFreePorts();
  const bases = { natsPort: 4222, httpPort: http, operationsPort: 9100 };
  expect(await choosePorts(bases, 2)).toEqual({
    nats: 4222,
    console: http,
    orderers: [
      { http: http + 1, operations: 9101 },
      { http: http + 2, operations: 9102 },
    ],
  });
});

test('ports that browsers and fetch block are rejected', async () => {
  const bases = { natsPort: 6000, httpPort: 0, operationsPort: 9100 };
  expect((await choosePorts(bases, 1)).nats).toBe(6000);
  await expect(choosePorts({ ...bases, httpPort: 10_079 }, 1)).rejects.toMatchObject({
    code: 'USAGE',
    message: expect.stringMatching(/^--http-port 10079 would use port 10080, which browsers block/),
  });
});

test('port 0 selects distinct free ports that no outgoing connection can take', async () => {
  const ports = await choosePorts({ natsPort: 0, httpPort: 0, operationsPort: 0 }, 5);
  const all = [ports.nats, ...ports.orderers.flatMap(({ http, operations }) => [http, operations])];
  expect(new Set(all).size).toBe(11);
  expect(Math.max(ports.console, ...all)).toBeLessThan(32_768);
  await requireFreePorts(ports);
});

test('a port in use is reported with its purpose and exit code 4', async () => {
  const server = createServer();
  const port = await listenDuringTest(server);
  const free = await choosePorts({ natsPort: 0, httpPort: 0, operationsPort: 0 }, 1);
  const ports = {
    ...free,
    orderers: [{ http: port, operations: free.orderers[0]?.operations ?? 0 }],
  };
  await expect(requireFreePorts(ports)).rejects.toMatchObject({
    code: 'PORT_IN_USE',
    exitCode: 4,
    message: expect.stringContaining(
      `Port ${port} on 127.0.0.1 is in use, but is needed for HTTP of orderer1`,
    ),
  });
});
