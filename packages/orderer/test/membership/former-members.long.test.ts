/** A removed orderer keeps its signing key, which must no longer influence the channel. */
import type { Index, MemberId, Term } from '@cairn/raft';
import { frameIn } from '@cairn/test/support/forged-frames';
import { joinPieces } from '@cairn/transport';
import { describe, expect, test, vi } from 'vitest';
import {
  encodeMemberNotice,
  encodeRaftMessage,
  type Frame,
  HeartbeatFrameWriter,
  type MemberNotice,
  NO_START,
} from '../../src/frames/index.ts';
import { type MemoryCluster, subjects } from '../support/memory-cluster.ts';
import {
  addAgain,
  awaitVoters,
  changeMembers,
  demote,
  NAMES,
  remove,
  started,
} from '../support/removal.ts';

const channel = 'mychannel';
const [victim, member, former] = ['orderer1', 'orderer2', 'orderer4'];
const FUTURE_NODE = 1_000;

/** Removes `former`, and leaves `victim` without a leader. Only forged frames reach the channel. */
function leaderless() {
  const cluster = started(82);
  remove(cluster, former);
  awaitVoters(cluster, NAMES.slice(0, 3));
  cluster.isCut = (from, to) => NAMES.includes(from) && NAMES.includes(to);
  cluster.world.runFor(4_000);
  const target = cluster.channelOf(victim);
  expect(target.leaderName).toBeNull();
  const origin = { channelId: target.channelId, node: FUTURE_NODE, directory: 77 };
  const publish = (from: string, frame: Parameters<typeof cluster.coded>[0], subject?: string) => {
    subject ??= subjects.raft({ channel, to: victim, from });
    cluster.clientBus.publish(subject, cluster.coded(frame, from, victim));
    cluster.world.runFor(20);
  };
  const notify = (from: string, notice: MemberNotice) =>
    publish(from, encodeMemberNotice(origin, notice));
  return { cluster, target, origin, publish, notify };
}

describe.each([
  ['a former member cannot', former, false],
  ['a current member can', member, true],
])('%s', (_, from, isAccepted) => {
  test('raise the term with a vote request from a future node', () => {
    const { target, origin, publish } = leaderless();
    const term = (target.term + 5) as Term;
    const last = { lastIndex: 1 as Index, lastTerm: 1 as Term };
    const address = { from: FUTURE_NODE as MemberId, to: target.nodeId };
    const vote = { type: 'vote', ...address, term, ...last, pre: false, force: true } as const;
    publish(from, encodeRaftMessage(origin, vote));
    expect(target.term === term).toBe(isAccepted);
  });

  test('become the leader with a heartbeat from a future node', () => {
    const { cluster, target, origin, publish } = leaderless();
    const writer = new HeartbeatFrameWriter(origin.directory);
    writer.add({ ...origin, type: 'heartbeat', term: target.term + 5, probe: 0, commit: 0 }, 1_000);
    const state = { wallMs: cluster.wallMs, isBelowDiskReserve: false, leads: 0, isDrained: false };
    const [frame] = writer.take(() => ({ ...state, own: NO_START, known: NO_START }));
    publish(from, frame!, subjects.heartbeat({ to: victim, from }));
    expect(target.leaderName).toBe(isAccepted ? from : null);
  });

  test("report the receiver's removal, which would allow its copy to be deleted", () => {
    const { target, notify } = leaderless();
    notify(from, { kind: 'removed', block: 1_000 });
    expect(target.membership.whyNeeded === null).toBe(isAccepted);
  });

  test('obtain a signed request to replace a node', () => {
    const { cluster, notify } = leaderless();
    const publish = vi.spyOn(cluster.node(victim).bus!, 'publish');
    notify(from, { kind: 'invitation', replaced: 99 });
    const sent = publish.mock.calls.map(
      ([, payload]) => (frameIn(joinPieces(payload)) as Frame).kind,
    );
    expect(sent.includes('joinRequest')).toBe(isAccepted);
  });
});

describe('a former member that was added again, and is now the only voter,', () => {
  function removed(seed: number) {
    const cluster = started(seed, [channel]);
    remove(cluster, former);
    awaitVoters(cluster, NAMES.slice(0, 3));
    cluster.world.runFor(1_000);
    return cluster;
  }

  function takeOver(cluster: MemoryCluster): void {
    addAgain(cluster, former);
    changeMembers(cluster, (members) =>
      members.map((each) => (each.name === former ? each : { ...each, role: 'learner' })),
    );
    awaitVoters(cluster, [former]);
    for (const name of NAMES.slice(1, 3)) cluster.kill(name);
  }

  const expectCaughtUp = (cluster: MemoryCluster): void =>
    cluster.awaitHeight(cluster.call(subjects.submit(channel), 'x').json.block + 1);

  test('leads an orderer that was down', () => {
    const cluster = removed(83);
    cluster.kill(victim);
    takeOver(cluster);
    cluster.start(victim);
    expectCaughtUp(cluster);
  });

  test('leads a learner that was partitioned', () => {
    const cluster = removed(84);
    demote(cluster, victim);
    awaitVoters(cluster, NAMES.slice(1, 3));
    cluster.isCut = (from, to) => from === victim || to === victim;
    takeOver(cluster);
    cluster.isCut = () => false;
    expectCaughtUp(cluster);
  });

  test('leads an orderer that catches up past the removal with a new disk', () => {
    const cluster = removed(85);
    for (let at = 0; at < 30; at++) cluster.call(subjects.submit(channel), 'x'.repeat(200_000));
    cluster.kill(victim);
    takeOver(cluster);
    cluster.wipe(victim);
    cluster.start(victim);
    expectCaughtUp(cluster);
  });
});
