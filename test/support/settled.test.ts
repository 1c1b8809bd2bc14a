/** Checks the conditions of `settled` against scripted metrics, one scrape after another. */
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryFolder } from './folder.ts';
import { listenDuringTest } from './listen.ts';
import { freePorts } from './ports.ts';
import { type SettleOptions, settled } from './settled.ts';

const follower = {
  raft_is_leader: 0,
  raft_leader_id: 1,
  raft_term: 2,
  raft_cluster_size: 3,
  raft_active_nodes: 0,
  channel_relation: 1,
  ledger_height: 5,
};
const leader = { ...follower, raft_is_leader: 1, raft_active_nodes: 3 };

/** An orderer's successive replies, of which the last is repeated. Null stands for status 503. */
type Script = readonly (Partial<typeof follower> | null)[] | 'stopped';

/** Returns the result, and the number of scrapes that each orderer has served. */
async function settle(scripts: readonly Script[], options: SettleOptions = {}) {
  const scrapes = scripts.map(() => 0);
  const server = createServer((request, response) => {
    const at = Number(request.url!.split('/')[1]);
    const script = scripts[at] as Exclude<Script, 'stopped'>;
    const samples = script[Math.min(scrapes[at]!++, script.length - 1)];
    const lines = Object.entries(samples ?? {}).map(
      ([metric, value]) => `cairn_${metric}{channel="mychannel"} ${value}\n`,
    );
    // The result must not describe this channel, although it is listed first.
    for (const [metric, value] of Object.entries(at === 1 ? leader : follower))
      lines.push(`cairn_${metric}{channel="audit"} ${value}\n`);
    response.writeHead(samples ? 200 : 503, { connection: 'close' }).end(lines.join(''));
  });
  const port = await listenDuringTest(server);
  const [closedPort] = await freePorts(1);
  const orderers = scripts.map((script, at) => ({
    name: `orderer${at + 1}`,
    operations: `http://127.0.0.1:${script === 'stopped' ? closedPort : port}/${at}`,
  }));
  const dir = temporaryFolder();
  writeFileSync(
    join(dir, 'cluster.json'),
    JSON.stringify({ orderers, channels: ['audit', 'mychannel'] }),
  );
  return { ...(await settled(dir, options)), scrapes };
}

test.each([
  ['has not connected to NATS', null],
  ['has not received the channel', {}],
  ['knows no leader', { ...follower, raft_leader_id: 0 }],
  ['knows another leader', { ...follower, raft_leader_id: 2 }],
  ['is in an earlier term', { ...follower, raft_term: 1 }],
  ['lacks a block', { ...follower, ledger_height: 4 }],
])('waits for a member that %s', async (_, before) => {
  const result = await settle([[leader], [follower], [before, before, follower]]);
  expect(result).toEqual({ leader: 'orderer1', height: 5, scrapes: [3, 3, 3] });
});

test('waits until a member that has lost its disk votes again', async () => {
  const result = await settle([
    [{ ...leader, raft_active_nodes: 2 }, leader],
    [follower],
    [follower],
  ]);
  expect(result.scrapes).toEqual([2, 2, 2]);
});

test('waits for an election while the members still name a stopped leader', async () => {
  const next = { raft_leader_id: 2, raft_term: 3 };
  const result = await settle([
    'stopped',
    [follower, { ...leader, ...next }],
    [follower, { ...follower, ...next }],
  ]);
  expect(result).toEqual({ leader: 'orderer2', height: 5, scrapes: [0, 2, 2] });
});

test('ignores removed and excepted orderers', async () => {
  const removed = { ...follower, raft_leader_id: 0, raft_cluster_size: 0 };
  const result = await settle([[leader], [follower], [null], [removed]], { except: ['orderer3'] });
  expect(result.scrapes).toEqual([1, 1, 0, 1]);
});

test('settles under load once the members have the blocks of the first scrape', async () => {
  const growing = [6, 7].map((height) => ({ ...leader, ledger_height: height }));
  const trailing = [5, 6].map((height) => ({ ...follower, ledger_height: height }));
  expect(await settle([growing, trailing, trailing])).toMatchObject({ scrapes: [2, 2, 2] });
});
