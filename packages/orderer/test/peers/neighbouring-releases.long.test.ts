/** Runs orderers of the current release and of a fictional next release in one cluster. */
import { defaultBatch, idsOf, settingsOf, toHex } from '@cairn/ledger';
import {
  growRecords,
  newField,
  nextRelease,
  releaseAfterNext,
} from '@cairn/test/support/next-release';
import { expect, test } from 'vitest';
import type { Release } from '../../src/release.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const all = ['orderer1', 'orderer2', 'orderer3'];

function running(release: Release | null = null) {
  const cluster = new MemoryCluster({ seed: 71, orderers: 3 });
  if (release !== null) for (const name of all) cluster.releases.set(name, release);
  cluster.start();
  cluster.awaitLeader();
  const receipts: { id: string; block: number }[] = [];
  /** The frame versions between each pair of orderers, as the broker sees them. */
  const seen = new Map<string, Set<number>>();
  for (const subject of ['cairn.*.raft.>', 'cairn.heartbeat.>']) {
    cluster.clientBus.subscribe(subject, ({ subject: to, payload }) => {
      if (payload.length === 0) return;
      const [receiver, sender] = to.split('.').slice(-2);
      const link = `${sender}>${receiver}`;
      seen.set(link, (seen.get(link) ?? new Set()).add(payload[0]!));
    });
  }
  const versionsIn = (durationMs: number) => {
    seen.clear();
    cluster.world.runFor(durationMs);
    return Object.fromEntries([...seen].map(([link, versions]) => [link, [...versions].sort()]));
  };
  const submit = (count: number) => {
    for (let at = 0; at < count; at++) {
      const { status, json } = cluster.call(subjects.submit('mychannel'), `text ${at}`);
      expect(status).toBe(200);
      receipts.push(json);
    }
  };
  /**
   * Restarts the orderer on the given release, with its records rewritten in the next release's
   * format, and waits until it catches up.
   */
  const exchange = (name: string, release: typeof nextRelease | null) => {
    cluster.stop(name);
    cluster.world.runFor(2_000);
    expect(cluster.node(name).orderer).toBeNull();
    expect(growRecords(cluster.node(name).content)).toBeGreaterThan(5);
    if (release === null) cluster.releases.delete(name);
    else cluster.releases.set(name, release);
    cluster.start(name);
    cluster.awaitLeader();
    cluster.awaitHeight(cluster.channelOf(cluster.leader()!.name).height);
  };
  const unreadBy = (name: string) =>
    cluster.channelOf(name).incompatibleMembers.map((each) => each.name);
  return { cluster, receipts, versionsIn, submit, exchange, unreadBy };
}

test('a rolling upgrade and downgrade lose nothing, and each orderer gets frames that it can read', () => {
  const { cluster, receipts, versionsIn, submit, exchange, unreadBy } = running();
  for (const release of [nextRelease, null]) {
    for (const name of all) {
      submit(3);
      exchange(name, release);
      submit(3);
      cluster.world.runFor(4_000);
      for (const each of all) expect(unreadBy(each)).toEqual([]);
    }
    cluster.world.runFor(8_000);
    const links = Object.values(versionsIn(2_000));
    expect(links.length).toBeGreaterThanOrEqual(6);
    expect(new Set(links.flat())).toEqual(new Set([release === null ? 6 : 7]));
  }
  cluster.awaitHeight(cluster.channelOf(cluster.leader()!.name).height);
  for (const name of all) {
    const blocks = cluster.blocksOf(name);
    const ids = blocks.flatMap(({ body }) => idsOf(body));
    expect(ids.filter((id) => receipts.some((receipt) => receipt.id === id))).toEqual(
      receipts.map(({ id }) => id),
    );
  }
});

test('an older orderer gets old-format frames, and an offer of the new format every 10 s', () => {
  const { versionsIn, submit, exchange } = running();
  exchange('orderer1', nextRelease);
  exchange('orderer2', nextRelease);
  submit(1);
  const links = versionsIn(11_000);
  expect(links['orderer1>orderer2']).toEqual([7]);
  expect(links['orderer1>orderer3']).toEqual([6, 7]);
  expect(links['orderer3>orderer1']).toEqual([6]);
  // The multicast subject also reaches the third orderer.
  for (const name of all) expect(links[`${name}>members`] ?? [6]).toEqual([6]);
});

test('an orderer whose frames cannot be read is reported with its version', () => {
  const { cluster, exchange, unreadBy } = running();
  exchange('orderer3', releaseAfterNext);
  cluster.world.runFor(10_000);
  expect(unreadBy('orderer1')).toEqual(['orderer3']);
  expect(cluster.call(subjects.infoFrom('mychannel', 'orderer1'), '').json.unread).toEqual(
    cluster.channelOf('orderer1').incompatibleMembers,
  );
  const [unread] = cluster.channelOf('orderer1').incompatibleMembers;
  expect(unread!.message).toContain('version 7, and orderer1 reads only version 6');
  exchange('orderer3', nextRelease);
  cluster.world.runFor(1_000);
  expect(unreadBy('orderer1')).toEqual([]);
});

test('a new configuration field cannot be used until all members understand it', () => {
  const { cluster, exchange } = running();
  /** Sends the change to the leader, which knows the field. */
  const change = (settings: object) => {
    const { config, configAt } = cluster.channelOf(cluster.awaitLeader());
    const body = {
      config: { ...settingsOf(config), ...settings },
      settledBy: toHex(configAt.settledBy),
    };
    return cluster.call(subjects.configure('mychannel'), JSON.stringify(body)).json;
  };
  const withField = { frozen: true };
  for (const name of ['orderer1', 'orderer2']) exchange(name, nextRelease);
  cluster.channelOf(cluster.awaitLeader()).leadership.transfer('orderer1');
  cluster.world.runFor(15_000);
  expect(cluster.leader()!.name).toBe('orderer1');
  const rejected = change(withField);
  expect(rejected.error.code).toBe('ORDERER_TOO_OLD');
  expect(rejected.error.message).toContain(`orderer3 has not reported support for ${newField}`);
  // Changes that do not use the new field are accepted without waiting for the upgrade.
  expect(change({ batch: { ...defaultBatch, timeoutMs: 50 } }).status).toBe(200);
  cluster.kill('orderer3');
  cluster.world.runFor(2_000);
  expect(change(withField).error.code).toBe('ORDERER_TOO_OLD');
  exchange('orderer3', nextRelease);
  cluster.world.runFor(11_000);
  expect(change(withField).status).toBe(200);
});
