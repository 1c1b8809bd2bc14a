import { existsSync } from 'node:fs';
import { createServer } from 'node:net';
import { fileURLToPath } from 'node:url';
import { temporaryFolder } from '@cairn/test/support/folder';
import { listenOnLoopback } from '@cairn/test/support/listen';
import { describe, expect, onTestFinished, test } from 'vitest';
import { clusterDirectoryAt } from '../../src/directory/paths.ts';
import { defaultPortBases, portOf } from '../../src/directory/ports.ts';
import { type ClusterSpec, prepareCluster } from '../../src/lifecycle/init.ts';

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
    { startsOrderers: true },
  );
  await expect(prepared).rejects.toThrow(
    `Port ${port} on 127.0.0.1 is in use, but is needed for NATS`,
  );
  expect(existsSync(clusterDir.clusterFile)).toBe(false);
  await new Promise((resolve) => server.close(resolve));
});

describe('if the default ports are in use', () => {
  async function occupyDefaults() {
    const server = createServer();
    const port = await listenOnLoopback(server);
    const defaults = { ...defaultPortBases };
    Object.assign(defaultPortBases, {
      natsPort: port,
      httpPort: port - 1,
      operationsPort: port - 1,
    });
    onTestFinished(() => {
      Object.assign(defaultPortBases, defaults);
      server.close();
    });
    const clusterDir = clusterDirectoryAt(temporaryFolder());
    const prepare = (spec: ClusterSpec, startsOrderers = true) =>
      prepareCluster(clusterDir, { orderers: 1, ...spec }, { startsOrderers });
    return { port, prepare };
  }
  const inUse = { code: 'PORT_IN_USE' };

  test('npm start chooses other ports for a new cluster, reports that, and keeps them', async () => {
    const { port, prepare } = await occupyDefaults();
    const { cluster, warnings } = await prepare({ avoidsBusyDefaults: true });
    const { http, operations } = cluster.orderers[0]!;
    expect([cluster.nats, http, operations].map(portOf)).not.toContain(port);
    expect(warnings).toEqual(new Array(3).fill(expect.stringContaining(`Port ${port} is in use`)));
    expect(await prepare({ avoidsBusyDefaults: true })).toMatchObject({ cluster, warnings: [] });
  });

  test('cairn up, a named port and a recorded port still fail', async () => {
    const { port, prepare } = await occupyDefaults();
    await expect(prepare({})).rejects.toMatchObject(inUse);
    await expect(prepare({ avoidsBusyDefaults: true, natsPort: port })).rejects.toMatchObject(
      inUse,
    );
    await prepare({ httpPort: 0, operationsPort: 0 }, false);
    await expect(prepare({ avoidsBusyDefaults: true })).rejects.toMatchObject(inUse);
  });
});
