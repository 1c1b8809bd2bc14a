/**
 * Channel creation is explicit: two of three orderers that start with empty directories never begin
 * a second history, and creation can be interrupted at any step.
 *
 * Set CAIRN_ROUNDS=20 to repeat the loss of a majority twenty times instead of three.
 */
import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ChannelClient, realClock } from '@cairn/client';
import { foundChannel } from '@cairn/client/administration';
import { nodeCrypto } from '@cairn/platform';
import { type Bus, connectNatsBus, subjectsOf } from '@cairn/transport';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { cairnHere } from '../support/command.ts';
import { request } from '../support/plain-nats.ts';
import { until } from '../support/until.ts';

const ROUNDS = Number(process.env.CAIRN_ROUNDS ?? 3);
const ROUND_MS = 60_000;

let cluster: TestCluster;
let channel: ChannelClient;

beforeAll(async () => {
  cluster = await startCluster({ orderers: 3 });
  channel = (await cluster.sdk()).channel('mychannel', { genesis: cluster.genesis() });
});

afterAll(() => cluster?.close());

const aside = (name: string): string => `${cluster.place(name).data}.aside`;

/** Returns whether the orderer reports that it lacks the channel, as with an unmounted volume. */
async function isWithoutChannel(name: string): Promise<boolean> {
  const readiness = (await cluster.readiness(name)) as { code?: string } | null;
  return readiness?.code === 'NOT_FOUNDED';
}

describe('two of three orderers on empty directories', () => {
  test(
    `create no channel, issue no receipt, and resume when their directories return (${ROUNDS} rounds)`,
    async () => {
      const nats = await cluster.bare();
      for (let round = 0; round < ROUNDS; round++) {
        const precious = await channel.submit(`precious ${round}`, { id: `precious-${round}` });
        const kept = cluster.names[round % 3]!;
        const lost = cluster.names.filter((name) => name !== kept);
        for (const name of cluster.names)
          await (round % 2 ? cluster.kill(name) : cluster.stop(name));
        for (const name of lost) renameSync(cluster.place(name).data, aside(name));
        await Promise.all(lost.map((name) => cluster.start(name)));
        for (const name of lost) await until(`${name} says so`, () => isWithoutChannel(name));

        const rejected = await cairnHere([
          ...['submit', '-c', 'mychannel', 'after', '--id', `after-${round}`],
          ...['--timeout-ms', '1000', '--dir', cluster.directory],
        ]);
        expect(rejected).toMatchObject({ exitCode: expect.toSatisfy((code) => code !== 0) });
        expect(rejected.stdout).not.toContain('✓');
        const again = await cairnHere([
          ...['channel', 'create', '-f', cluster.definitions, '--dir', cluster.directory],
          ...['--timeout-ms', '1000'],
        ]);
        expect(again.exitCode).not.toBe(0);

        // The third orderer returns with all its data, and is unaffected.
        await cluster.start(kept);
        // The readiness endpoint responds before the orderer has subscribed to its channels.
        await until(`${kept} serves the channel`, async () => {
          const reply = await request(nats, `cairn.mychannel.fetch.${kept}`, '0');
          return reply !== 'no responders' && (reply.json as { status: number }).status === 200;
        });
        const status = await cairnHere(['status', '--json', '--dir', cluster.directory]);
        expect(JSON.parse(status.stdout).channels[0].problems).toEqual(
          expect.arrayContaining(lost.map(() => expect.objectContaining({ code: 'DATA_LOST' }))),
        );
        const block = await request(nats, `cairn.mychannel.fetch.${kept}`, '0');
        expect(block).toMatchObject({ json: { status: 200 } });
        expect(cluster.isRunning(kept)).toBe(true);

        for (const name of lost) {
          await cluster.kill(name);
          rmSync(cluster.place(name).data, { recursive: true });
          renameSync(aside(name), cluster.place(name).data);
        }
        await Promise.all(lost.map((name) => cluster.start(name)));
        const repeated = await channel.submit(`precious ${round}`, { id: `precious-${round}` });
        expect(repeated).toEqual({ ...precious, duplicate: true });
      }
      const verified = await cairnHere(['verify', '-c', 'mychannel', '--dir', cluster.directory]);
      expect(verified).toMatchObject({ exitCode: 0 });
    },
    ROUNDS * ROUND_MS,
  );
});

describe('channel creation', () => {
  const names = ['orderer1', 'orderer2', 'orderer3'];
  let bus: Bus;
  let kept: Uint8Array | null;

  beforeAll(async () => {
    const credentials = { kind: 'nkeySeed', nkeySeed: cluster.seed('admin') } as const;
    const servers = [cluster.natsUrl];
    bus = await connectNatsBus({ servers, credentials, inboxPrefix: '_INBOX.admin', name: 'test' });
  });
  afterAll(() => bus?.close());

  /** Simulates a crash of the creating client after `requestsMax` requests. */
  function found(name: string, requestsMax = Number.POSITIVE_INFINITY) {
    let left = requestsMax;
    const request: Bus['request'] = (subject, payload, options, done) => {
      if (left > 0) {
        left -= 1;
        return bus.request(subject, payload, options, done);
      }
      done({ kind: 'disconnected' });
      return { cancel: () => {} };
    };
    return foundChannel(
      { channel: name, members: names.map((member) => ({ name: member, role: 'voter' })) },
      {
        bus: { request, flush: () => bus.flush() },
        subjects: subjectsOf(),
        crypto: nodeCrypto,
        clock: realClock,
        timeoutMs: 5_000,
        kept,
        keep: (genesis) => {
          kept = genesis;
        },
      },
    );
  }

  // Creation takes nine requests: a query, step 1 and step 2 for each of three orderers.
  test.each([0, 1, 2, 3, 4, 5, 6, 7, 8])(
    'that stops after %i requests is finished by the next attempt, with the same channel id',
    async (requests) => {
      const name = `interrupted-${requests}`;
      for (const keeps of [true, false]) {
        const attempt = `${name}-${keeps ? 'kept' : 'forgotten'}`;
        kept = null;
        await expect(found(attempt, requests)).rejects.toMatchObject({ code: 'DISCONNECTED' });
        if (!keeps) kept = null;
        const { genesis, lost, silent } = await found(attempt);
        expect({ lost, silent }).toEqual({ lost: [], silent: [] });
        const client = (await cluster.sdk()).channel(attempt, { genesis: genesis.block.bytes });
        expect(await client.submit('first')).toMatchObject({ block: 1 });
        expect(await found(attempt)).toMatchObject({ outcome: 'existed' });
      }
    },
    60_000,
  );

  test('through the CLI adds a channel to running orderers', async () => {
    const file = join(cluster.directory, '..', 'later.yaml');
    writeFileSync(file, 'channel: later\nmembers: [orderer1, orderer3]\n');
    const words = ['channel', 'create', '-f', file, '--dir', cluster.directory, '--json'];
    const created = await cairnHere(words);
    expect(created.exitCode, created.stderr).toBe(0);
    expect(JSON.parse(created.stdout)).toMatchObject({
      channel: 'later',
      outcome: 'founded',
      members: ['orderer1', 'orderer3'],
    });
    expect(JSON.parse((await cairnHere(words)).stdout)).toMatchObject({ outcome: 'existed' });
    const later = (await cluster.sdk()).channel('later', { genesis: cluster.genesis('later') });
    expect(await later.submit('x')).toMatchObject({ block: 1 });
  });

  test('is denied to ordinary clients', async () => {
    const nkey = join(cluster.directory, 'keys', 'client.nk');
    const file = join(cluster.definitions, 'mychannel.yaml');
    const words = ['channel', 'create', '-f', file, '--dir', cluster.directory, '--nkey', nkey];
    const { exitCode, stderr } = await cairnHere([...words, '--inbox-prefix', '_INBOX.client']);
    expect(exitCode).toBe(1);
    expect(stderr).toMatch(/requires an administrator login/);
  });
});
