import { readFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { fatal } from '@cairn/test/support/fatal';
import { listenOnLoopback } from '@cairn/test/support/listen';
import { parsePrometheus } from '@cairn/test/support/prometheus-text';
import { until } from '@cairn/test/support/until';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { runOrderer } from '../src/run-orderer.ts';
import { fetchJson } from './support/fetch-json.ts';
import { RunningCluster } from './support/running-cluster.ts';

const names = ['orderer1', 'orderer2', 'orderer3'];
let cluster: RunningCluster;

async function start(): Promise<void> {
  cluster = await RunningCluster.start({ orderers: 3, channels: { mychannel: names } });
}

const at = (path: string, name = 'orderer1') => `${cluster.operations(name)}${path}`;

async function sumOf(metric: string): Promise<number> {
  const texts = await Promise.all(
    cluster.names.map(async (name) => (await fetch(at('/metrics', name))).text()),
  );
  return texts
    .flatMap(parsePrometheus)
    .filter(({ name }) => name === metric)
    .reduce((total, { value }) => total + value, 0);
}

describe('the operations listener', () => {
  beforeAll(start);
  afterAll(() => cluster.end());

  test('reports that the process is live and its channels are ready', async () => {
    expect((await fetchJson(at('/livez'))).status).toBe(200);
    const { status, json } = await fetchJson(at('/readyz'));
    expect(status).toBe(200);
    expect(json).toEqual({ ready: true, channels: [{ channel: 'mychannel', problem: null }] });
  });

  test('reports the running version', async () => {
    const { json } = await fetchJson(at('/version'));
    expect(json).toMatchObject({ name: 'orderer1', version: expect.stringMatching(/^\d+\.\d+/) });
  });

  test('serves valid Prometheus metrics, with exactly one leader', async () => {
    const response = await fetch(at('/metrics'));
    expect(response.headers.get('content-type')).toContain('text/plain; version=0.0.4');
    // Scrape concurrently, because simultaneous scrapes share one rendered metrics page, whereas
    // sequential scrapes would each wait for a new page.
    const sums = await Promise.all(
      [
        'cairn_raft_is_leader',
        'cairn_transport_connected',
        'cairn_build_info',
        'cairn_store_disk_bytes',
      ].map(sumOf),
    );
    expect(sums).toEqual([1, 3, 3, expect.any(Number)]);
    expect(sums[3]).toBeGreaterThan(0);
  });

  test('changes the level of every log at run time', async () => {
    const put = (body: string) => fetchJson(at('/loglevel'), { method: 'PUT', body });
    expect((await fetchJson(at('/loglevel'))).json).toEqual({ level: 'info' });
    const door = `${cluster.door('orderer1')}/v1/channels/mychannel/transactions`;
    const log = () => readFileSync(cluster.logFile('orderer1'), 'utf8');
    /** An unsampled trace is logged at debug level. */
    const submit = async (traceId: string) => {
      const headers = { traceparent: `00-${traceId}-00f067aa0ba902b7-00` };
      expect((await fetch(door, { method: 'POST', body: 'x', headers })).status).toBe(200);
    };
    const [atInfo, atDebug] = ['a'.repeat(32), 'b'.repeat(32)];
    await submit(atInfo);
    expect(await put('{"level":"debug"}')).toMatchObject({ status: 200, json: { level: 'debug' } });
    await submit(atDebug);
    await until('the debug line is written', () => log().includes(atDebug));
    expect(log()).not.toContain(atInfo);
    expect((await put('{"level":"info"}')).status).toBe(200);
    for (const body of ['{"level":"loud"}', '{}', 'debug', '[', 'x'.repeat(5000)]) {
      expect(await put(body)).toMatchObject({
        status: 400,
        json: { error: { code: 'MALFORMED_REQUEST' } },
      });
    }
    expect((await fetchJson(at('/loglevel'))).json).toEqual({ level: 'info' });
  });

  test('responds to unknown paths with 404 in JSON', async () => {
    const { status, json } = await fetchJson(at('/nothing'));
    expect(status).toBe(404);
    expect(json).toMatchObject({ error: { code: 'NOT_FOUND' } });
  });

  test('and the REST listener reject an unlisted host name', async () => {
    const submit = 'POST /v1/channels/mychannel/transactions HTTP/1.1';
    const requests = [
      [cluster.door('orderer1'), submit],
      [cluster.operations('orderer1'), 'PUT /loglevel HTTP/1.1'],
    ] as const;
    for (const [url, line] of requests) {
      const { port } = new URL(url);
      const own = `evil.example:${port}`;
      const headers = [`Host: ${own}`, `Origin: http://${own}`, 'Content-Length: 17'];
      const socket = connect(Number(port), '127.0.0.1');
      socket.write([line, ...headers, 'Connection: close', '', '{"level":"fatal"}'].join('\r\n'));
      const response = await text(socket);
      expect(response).toContain(' 421 ');
      expect(response).toContain('HOST_NOT_ALLOWED');
    }
    expect((await fetchJson(at('/loglevel'))).json).toEqual({ level: 'info' });
  });

  test('and the REST listener fail the start if their port is in use, name the port, and leave nothing open', async () => {
    const holder = createServer();
    const port = await listenOnLoopback(holder);
    try {
      for (const listener of ['http', 'operations'] as const) {
        await cluster.stopOrderer('orderer3');
        const config = cluster.configOf('orderer3');
        const busy = { ...config, [listener]: { host: '127.0.0.1', port } };
        const error = await runOrderer(busy, { fatal }).catch((reason: unknown) => reason);
        expect(error).toMatchObject({ code: 'PORT_IN_USE', exitCode: 4 });
        expect((error as Error).message).toContain(`Port ${port}`);
        expect((error as Error).message).toContain(`"${listener}.port"`);
        await cluster.startOrderer('orderer3');
      }
    } finally {
      holder.close();
    }
    await cluster.settled();
  });
});

describe('when members are down', () => {
  beforeEach(start);
  afterEach(() => cluster.end());

  test('readyz returns 503 and names the channel, and the metrics stay correct', async () => {
    await cluster.stopOrderer('orderer2');
    await cluster.settled();
    await until(
      'two members are active',
      async () => (await sumOf('cairn_raft_active_nodes')) === 2,
    );
    await cluster.stopOrderer('orderer3');
    await until(
      'the orderer is not ready',
      async () => (await fetch(at('/readyz'))).status === 503,
    );
    const { json } = await fetchJson(at('/readyz'));
    expect(json).toMatchObject({ ready: false, channels: [{ channel: 'mychannel' }] });
    expect(json.channels[0].problem).toContain('no leader');
    expect(await sumOf('cairn_raft_is_leader')).toBe(0);
    expect(await sumOf('cairn_raft_cluster_size')).toBe(3);
    await cluster.startOrderer('orderer2');
    await cluster.settled();
  });

  test('readyz is 503 without NATS, and the REST API reports the same', async () => {
    await cluster.nats.stop();
    await until(
      'the orderer is not ready',
      async () => (await fetch(at('/readyz'))).status === 503,
    );
    expect((await fetchJson(at('/readyz'))).json.channels[0].problem).toContain('NATS');
    expect(await sumOf('cairn_transport_connected')).toBe(0);
    const url = `${cluster.door('orderer1')}/v1/channels/mychannel`;
    expect(await fetchJson(url)).toMatchObject({
      status: 503,
      json: { error: { code: 'DISCONNECTED', retryable: true } },
    });
    const headers = { 'Cairn-Timeout-Ms': '200' };
    const submitted = await fetchJson(`${url}/transactions`, {
      method: 'POST',
      body: 'x',
      headers,
    });
    expect(submitted).toMatchObject({ status: 503, json: { error: { code: 'DISCONNECTED' } } });
  });
});
