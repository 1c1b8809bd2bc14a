/**
 * Starts each release's cluster with the current `cairn up`, and checks that ordering continues.
 */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { type Client, connect, isReceipt } from '@cairn/client';
import { afterAll, describe, expect, test } from 'vitest';
import { anyFreePorts } from '../cli/support.ts';
import { cairn } from '../support/command.ts';
import { until } from '../support/until.ts';
import { type ReleaseData, releases, unpack } from './support.ts';

const PATIENT = { timeoutMs: 60_000 };

/** Reads and verifies every block, and resubmits each transaction. */
async function expectKept(client: Client, data: ReleaseData, name: string): Promise<void> {
  const channel = client.channel(name, { channelId: data.channels[name]!.channelId });
  const submissions = [];
  for await (const block of channel.blocks({ from: 1, to: data.channels[name]!.height - 1 })) {
    if (block.kind === 'config') continue;
    for (const { id, payload, author } of block.transactions) {
      if (author === undefined) submissions.push({ id, payload });
    }
  }
  const receipts = new Map(data.receipts.map((each) => [each.receipt.id, each]));
  let count = 0;
  for await (const { id, outcome } of channel.submitMany(submissions, PATIENT)) {
    const { receipt, sha256 } = receipts.get(id)!;
    const { payload } = submissions[count]!;
    // On a busy machine the outcome may be unknown, so retry under the same id.
    const again = isReceipt(outcome) ? outcome : await channel.submit(payload, { id, ...PATIENT });
    if (
      again.blockHash !== receipt.blockHash ||
      again.index !== receipt.index ||
      !again.duplicate
    ) {
      throw new Error(`${id} was ordered again: ${JSON.stringify({ again, receipt })}`);
    }
    expect(createHash('sha256').update(payload).digest('hex')).toBe(sha256);
    count += 1;
  }
  expect(count).toBe(submissions.length);
}

describe.each(releases)('a cluster of release %s', (release) => {
  const data = unpack(release);
  const run = (...words: string[]) => cairn([...words, '--dir', data.cluster]);
  afterAll(async () => {
    await run('down');
    await data.remove();
  }, 120_000);

  test('starts, keeps every receipt, and orders new transactions', async () => {
    const up = await run(
      'up',
      '--detach',
      '--channels-dir',
      `${data.cluster}/channels`,
      ...anyFreePorts,
    );
    expect(up.exitCode, up.stderr).toBe(0);
    expect(up.stdout).not.toContain('mychannel');
    const { nats, creds } = JSON.parse(readFileSync(`${data.cluster}/cluster.json`, 'utf8'));
    const credentials = { nkeySeed: readFileSync(creds, 'utf8').trim() };
    const client = await connect({ servers: nats, credentials, user: 'client' });
    try {
      for (const name of ['orders', 'audit']) await expectKept(client, data, name);
      for (const [name, { height }] of Object.entries(data.channels)) {
        const { block } = await client.channel(name).submit('after the upgrade', PATIENT);
        expect(block).toBeGreaterThanOrEqual(height);
      }
    } finally {
      await client.close();
    }
    // The orderer that lost its data must catch up and become a voter again.
    await until('orderer3 is whole again', async () => {
      const { channels } = JSON.parse((await run('status', '--json')).stdout);
      return channels.every(({ problems }: { problems: object[] }) => problems.length === 0);
    });
    const verified = await run('verify', '-c', 'orders');
    expect(verified.exitCode, verified.stderr).toBe(0);
  }, 300_000);
});
