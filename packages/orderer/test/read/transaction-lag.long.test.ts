/** Looks up transactions on orderers that do not have their block yet. */
import { subjectsOf } from '@cairn/transport';
import { expect, test } from 'vitest';
import { LINEARIZABLE_READS_MAX } from '../../src/read/linearizable-reads.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const CHANNEL = 'mychannel';

test('no orderer reports "unknown" for a transaction that has a receipt', () => {
  const cluster = new MemoryCluster({ seed: 8, orderers: 3 });
  cluster.start();
  const leader = cluster.awaitLeader();
  const behind = cluster.nodes.find(({ name }) => name !== leader)!.name;
  const states = new Set<string>();
  let lagged = 0;
  for (let round = 0; round < 8; round++) {
    const id = `pay-${round}`;
    cluster.isCut = (from, to) => from === leader && to === behind;
    const receipt = cluster.call(subjects.submit(CHANNEL), 'hello', { 'Nats-Msg-Id': id });
    expect(receipt.status).toBe(200);
    const query = () => cluster.request(subjects.transaction(CHANNEL), id);
    const requestByName = () =>
      cluster.request(subjects.fetchFrom(CHANNEL, behind), `transaction ${id}`);
    const whileCut = [query(), query(), query(), requestByName()];
    const newest = cluster.request(subjects.fetchFrom(CHANNEL, behind), 'confirmed newest');
    cluster.world.runFor(3);
    if (cluster.channelOf(behind).height <= receipt.json.block) lagged++;
    cluster.isCut = () => false;
    const after = [query(), query(), query()];
    cluster.world.runFor(2_000);
    for (const { json } of [...whileCut, ...after]) states.add(json.state ?? json.error.code);
    const found = newest.json.block?.number ?? newest.json.error.code;
    expect([receipt.json.block, 'NO_LEADER']).toContain(found);
    const byName = cluster.call(subjects.fetchFrom(CHANNEL, behind), `transaction ${id}`);
    expect(byName.json.state).toBe('committed');
    expect(cluster.call(subjects.transaction(CHANNEL), 'never').json.state).toBe('unknown');
  }
  expect(lagged).toBeGreaterThan(4);
  expect(states).toContain('committed');
  expect(states).not.toContain('unknown');
});

test('every orderer reports "committed" for a transaction that has a receipt', () => {
  const cluster = new MemoryCluster({ seed: 9, orderers: 3 });
  cluster.start();
  cluster.awaitLeader();
  const states = new Set<string>();
  let undecided = 0;
  for (let round = 0; round < 10; round++) {
    const id = `pay-${round}`;
    const receipt = cluster.call(subjects.submit(CHANNEL), 'hello', { 'Nats-Msg-Id': id });
    expect(receipt.status).toBe(200);
    for (const { name } of cluster.nodes) {
      if (cluster.channelOf(name).transactions.find(id)?.kind === 'tail') undecided++;
    }
    const replies = Array.from({ length: 6 }, () =>
      cluster.request(subjects.transaction(CHANNEL), id),
    );
    cluster.world.runFor(1_000);
    for (const { json } of replies) states.add(json.state ?? json.error.code);
  }
  expect(undecided).toBeGreaterThan(4);
  expect(states).toEqual(new Set(['committed']));
});

test("one user's queries that wait for the leader do not crowd out another user's", () => {
  const cluster = new MemoryCluster({ seed: 10, orderers: 3 });
  cluster.start();
  const leader = cluster.awaitLeader();
  cluster.isCut = (from, to) => from === leader || to === leader;
  const query = (user: string, id: string) =>
    cluster.request(subjectsOf('cairn', user).transaction(CHANNEL), id);
  for (let count = 0; count < 3 * LINEARIZABLE_READS_MAX; count++) query('clumsy', `none-${count}`);
  cluster.world.runFor(50);
  const others = Array.from({ length: 12 }, (_, at) => query('billing', `none-${at}`));
  cluster.world.runFor(5_000);
  const codes = new Set(others.map(({ json }) => json?.state ?? json?.error.code));
  expect(codes).not.toContain('OVERLOADED');
  expect(codes).not.toContain('THROTTLED');
});
