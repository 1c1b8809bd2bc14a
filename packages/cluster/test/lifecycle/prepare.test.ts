import { existsSync } from 'node:fs';
import { createServer } from 'node:net';
import { fileURLToPath } from 'node:url';
import { temporaryFolder } from '@cairn/test/support/folder';
import { listenOnLoopback } from '@cairn/test/support/listen';
import { expect, test } from 'vitest';
import { clusterDirectoryAt } from '../../src/directory/paths.ts';
import { prepareCluster } from '../../src/lifecycle/init.ts';

test('a port that is in use is not saved in the configuration, so the next start can choose another', async () => {
  const server = createServer();
  const port = await listenOnLoopback(server);
  const clusterDir = clusterDirectoryAt(temporaryFolder());
  const prepared = prepareCluster(
    clusterDir,
    {
      orderers: 1,
      natsPort: port,
      httpPort: 0,
      operationsPort: 0,
      channelsDir: fileURLToPath(new URL('../../../../channels', import.meta.url)),
    },
    { mustBeFree: true },
  );
  await expect(prepared).rejects.toThrow(
    `Port ${port} on 127.0.0.1 is in use, but is needed for NATS`,
  );
  expect(existsSync(clusterDir.clusterFile)).toBe(false);
  await new Promise((resolve) => server.close(resolve));
});
