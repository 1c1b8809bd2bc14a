/** A copy that a recovery has left behind is fenced by the recovery block itself. */
import {
  approveSettings,
  type Block,
  type ChannelSettings,
  configBlockPart,
  encodeKey,
  type OrdererName,
  recoveredConfig,
  type Signer,
  settingsOf,
  utf8Decode,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { headerNames, RECOVERY_TERM_INCREMENT } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { nextBlock } from '../../src/blocks/next-block.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';
import {
  A,
  B,
  CHANNEL,
  heal,
  infoOf,
  isolate,
  lookUp,
  loseMajority,
  recovered,
  recoverOn,
  restart,
  SURVIVOR,
  startCluster,
  submit,
} from '../support/recovery.ts';
import { awaitVoters, changeMembers } from '../support/removal.ts';
import { changeTo } from '../support/settings.ts';

const codesOf = (cluster: MemoryCluster, ...names: string[]) =>
  names.map((name) => cluster.channelOf(name).problem?.code ?? null);

const FORKED = 'CHANNEL_FORKED';

const signerOf = (seed: number) => nodeCrypto.createSigner(new Uint8Array(32).fill(seed));
const adminsOf = ({ publicKey }: Signer) => ({
  admins: { keys: [encodeKey(publicKey)], required: 1 },
});

describe.each([1, 2, 3])('a member with abandoned blocks (seed %i)', (seed) => {
  test.each([1, 3, 12])('stops, and reports its %i abandoned blocks', (lostBlocks) => {
    const cluster = recovered(seed, lostBlocks);
    cluster.start(A);
    cluster.world.runFor(200);
    const { fence, problem, state } = infoOf(cluster, A);
    expect([state, problem.code]).toEqual(['stopped', FORKED]);
    expect(fence).toMatchObject({
      forkedAt: 2,
      abandonedBlocks: lostBlocks,
      recovery: { block: 2, orderer: SURVIVOR, isTied: false },
    });
    expect(problem.message).toContain(`"cairn member add ${A} -c ${CHANNEL}"`);
    expect(cluster.blocksOf(A)).toHaveLength(2 + lostBlocks);
    expect(cluster.call(subjects.fetchFrom(CHANNEL, A), '2').status).toBe(200);
  });

  test('does not answer a client that takes it for the leader', () => {
    const cluster = recovered(seed, 4);
    cluster.start(A);
    cluster.world.runFor(200);
    const detour = { [headerNames.detour]: 'true' };
    const read = (name: string) => cluster.call(subjects.fetchFrom(CHANNEL, name), '2', detour);
    expect([read(A).json.error.code, read(SURVIVOR).status]).toEqual(['NO_ANSWER', 200]);
    const { json } = cluster.call(subjects.infoFrom(CHANNEL, A), '', detour);
    expect(json.error.code).toBe('NO_ANSWER');
    const stream = cluster.call(subjects.fetchFrom(CHANNEL, A), 'deliver {"start":2}');
    expect(stream.json.error.code).toBe('NO_ANSWER');
  });

  test('is not offered to its own REST API', () => {
    const cluster = recovered(seed, 4);
    cluster.start(A);
    cluster.world.runFor(200);
    const { channelId } = cluster.channelOf(SURVIVOR).identity;
    const isOffered = (name: string) =>
      cluster.node(name).orderer!.hasCurrentCopy(CHANNEL, channelId);
    expect([isOffered(A), isOffered(SURVIVOR)]).toEqual([false, true]);
  });

  test.each([0, 150])('never answers, even at its start, with a delay of %i ms', (delayMs) => {
    const cluster = recovered(seed, 4);
    cluster.delayMsOf = ({ from, to }) =>
      from !== 'client' && to !== 'client' && (from === SURVIVOR) !== (to === SURVIVOR)
        ? delayMs
        : 0;
    const { term } = cluster.channelOf(SURVIVOR);
    cluster.start(A, B);
    for (let round = 0; round < 100; round++) {
      expect(lookUp(cluster, 'lost-1')).toEqual(['unknown']);
      const { json } = cluster.call(subjects.fetchFrom(CHANNEL, A), 'transaction lost-1');
      expect(json.error.code).toBe('NO_ANSWER');
      expect([A, B].filter((name) => cluster.channelOf(name).isLeader)).toEqual([]);
    }
    expect(codesOf(cluster, A, B)).toEqual([FORKED, FORKED]);
    expect(cluster.channelOf(SURVIVOR).term).toBe(term);
  });

  test('stays stopped across a restart without the recovered side', () => {
    const cluster = recovered(seed, 4);
    cluster.start(A, B);
    cluster.world.runFor(1_000);
    cluster.kill(SURVIVOR);
    restart(cluster, A, B);
    cluster.world.runFor(10_000);
    expect(cluster.leader()).toBeNull();
    expect(lookUp(cluster, 'lost-1')).toEqual(['503']);
    expect(infoOf(cluster, A).fence).toEqual({ forkedAt: 2, abandonedBlocks: 4, recovery: null });
    cluster.start(SURVIVOR);
    expect(cluster.awaitLeader()).toBe(SURVIVOR);
    expect(lookUp(cluster, 'new')).toEqual(['committed']);
    cluster.world.runFor(3_000);
    expect(infoOf(cluster, A).fence.recovery).toMatchObject({ orderer: SURVIVOR });
  });

  test('learns of the recovery from a member that has no leader', () => {
    const cluster = startCluster({ seed });
    cluster.kill(B);
    submit(cluster, 'shared');
    isolate(cluster, A);
    cluster.request(subjects.submitTo(CHANNEL, A), 'never committed');
    cluster.world.runFor(100);
    cluster.kill(A);
    heal(cluster);
    recoverOn(cluster, SURVIVOR);
    cluster.start(B);
    awaitVoters(cluster, [B, SURVIVOR]);
    cluster.world.runFor(1_000);
    cluster.kill(SURVIVOR);
    cluster.world.runFor(5_000);
    cluster.start(A);
    cluster.world.runFor(200);
    expect(cluster.leader()).toBeNull();
    expect(infoOf(cluster, A).fence).toMatchObject({ recovery: { orderer: SURVIVOR } });
  });

  test('is stopped although both histories gave one node id to different orderers', () => {
    const cluster = startCluster({ seed });
    loseMajority(cluster, () => {
      submit(cluster, 'lost');
      changeMembers(cluster, (members) => members.filter(({ name }) => name === A));
      awaitVoters(cluster, [A]);
      cluster.kill(B);
      cluster.wipe(B);
      cluster.start(B);
      const key = encodeKey(cluster.node(B).signer.publicKey);
      const member = { name: B as OrdererName, key, role: 'voter' } as const;
      changeMembers(cluster, (members) => [...members, member]);
      awaitVoters(cluster, [A, B]);
    });
    cluster.start(A, B);
    cluster.world.runFor(3_000);
    expect(cluster.channelOf(B).nodeId).toBe(cluster.channelOf(SURVIVOR).nodeId);
    expect(codesOf(cluster, A, B)).toEqual([FORKED, FORKED]);
    expect(infoOf(cluster, A).fence.forkedAt).toBe(2);
    expect(lookUp(cluster, 'lost')).toEqual(['unknown']);
  });

  test('is stopped after the recovered side has removed it', () => {
    const cluster = recovered(seed, 4);
    changeMembers(cluster, (members) => members.filter(({ name }) => name === SURVIVOR));
    cluster.world.runFor(2_000);
    isolate(cluster, SURVIVOR);
    cluster.start(A, B);
    cluster.world.runFor(10_000);
    heal(cluster);
    cluster.world.runFor(5_000);
    expect(codesOf(cluster, A, B, SURVIVOR)).toEqual([FORKED, FORKED, null]);
  });

  test('finds the fork if the survivor had a block that the majority replaced', () => {
    const cluster = startCluster({ seed });
    isolate(cluster, A);
    for (const id of ['tail-1', 'tail-2']) {
      cluster.request(subjects.submitTo(CHANNEL, A), 'x', { 'Nats-Msg-Id': id });
      cluster.world.runFor(100);
    }
    cluster.world.runFor(5_000);
    const leader = cluster.awaitLeader();
    submit(cluster, 'lost', leader);
    cluster.world.runFor(1_000);
    for (const name of [B, SURVIVOR]) cluster.kill(name);
    heal(cluster);
    recoverOn(cluster, A);
    cluster.start(B);
    cluster.world.runFor(500);
    expect(infoOf(cluster, B).fence).toMatchObject({ forkedAt: 2, abandonedBlocks: 1 });
    expect(infoOf(cluster, B).fence.recovery.block).toBeGreaterThan(2);
  });

  test('does not count as a backup', () => {
    const cluster = recovered(seed, 4);
    cluster.start(A);
    cluster.world.runFor(200);
    const { json } = cluster.call(subjects.admin(A, 'backup'), '');
    expect(json).toMatchObject({ channels: [{ state: 'stopped' }] });
  });
});

describe.each([4, 5, 6])('a member without abandoned blocks (seed %i)', (seed) => {
  test('rejoins, even as part of a majority that starts together', () => {
    const cluster = recovered(seed, 0);
    cluster.start(A, B);
    awaitVoters(cluster, [A, B, SURVIVOR]);
    cluster.world.runFor(1_000);
    expect([A, B].map((name) => infoOf(cluster, name).fence)).toEqual([undefined, undefined]);
    cluster.kill(SURVIVOR);
    restart(cluster, A, B);
    cluster.awaitLeader();
    expect(lookUp(cluster, 'new')).toEqual(['committed']);
  });

  test('stays fenced across a restart before it has received the recovery', () => {
    const cluster = recovered(seed, 0);
    cluster.between = () => [];
    cluster.start(A, B);
    cluster.world.runFor(500);
    expect(infoOf(cluster, A)).toMatchObject({ problem: null, fence: { forkedAt: null } });
    cluster.between = (_, payload) => [payload];
    cluster.kill(SURVIVOR);
    restart(cluster, A, B);
    expect(cluster.world.runUntil(() => cluster.leader() !== null, 20_000)).toBe(false);
    expect(lookUp(cluster, 'new')).toEqual(['503']);
    cluster.start(SURVIVOR);
    awaitVoters(cluster, [A, B, SURVIVOR]);
  });

  test('does not vote for a member that has not reached the recovered side', () => {
    const cluster = recovered(seed, 0);
    cluster.between = () => [];
    cluster.start(A);
    cluster.world.runFor(500);
    cluster.between = (_, payload) => [payload];
    cluster.kill(SURVIVOR);
    cluster.start(B);
    expect(cluster.world.runUntil(() => cluster.leader() !== null, 20_000)).toBe(false);
  });

  test('stops if the old history has committed an election', () => {
    const cluster = recovered(seed, 0);
    cluster.kill(SURVIVOR);
    cluster.start(A, B);
    cluster.awaitLeader();
    cluster.world.runFor(1_000);
    cluster.start(SURVIVOR);
    cluster.world.runFor(5_000);
    expect(codesOf(cluster, A, B, SURVIVOR)).toEqual([FORKED, FORKED, null]);
    expect(infoOf(cluster, A).fence).toMatchObject({ forkedAt: 2, abandonedBlocks: 0 });
  });
});

describe.each([15, 16, 17])('a member that the recovered side never contacts (seed %i)', (seed) => {
  /** The recovered history removes the other members, and so sends them nothing. */
  function recoverAlone(cluster: MemoryCluster): void {
    recoverOn(cluster, SURVIVOR);
    const channel = cluster.channelOf(SURVIVOR);
    const members = channel.config.members.filter(({ name }) => name === SURVIVOR);
    expect(changeTo(channel, { members })).toEqual([]);
    cluster.world.runFor(2_000);
  }

  /** B is stopped when it has accepted an invitation, and has only block 0. */
  function invitedAndRecovered(): MemoryCluster {
    const cluster = startCluster({ seed });
    cluster.kill(B);
    cluster.wipe(B);
    cluster.start(B);
    const hasCopy = () => cluster.node(B).orderer!.channels.length > 0;
    expect(cluster.world.runUntil(hasCopy, 10_000)).toBe(true);
    expect(cluster.channelOf(B).log.hasBegun).toBe(false);
    for (const name of [A, B]) cluster.kill(name);
    recoverAlone(cluster);
    return cluster;
  }

  test('is fenced although it follows a leader that cannot reach the recovery', () => {
    const cluster = startCluster({ seed });
    isolate(cluster, SURVIVOR);
    recoverAlone(cluster);
    submit(cluster, 'lost', A);
    cluster.isCut = (from, to) => [A, SURVIVOR].every((name) => name === from || name === to);
    cluster.world.runFor(4_000);
    expect(codesOf(cluster, A, B)).toEqual([null, FORKED]);
  });

  test('is fenced at its start if it was only invited', () => {
    const cluster = invitedAndRecovered();
    cluster.start(B);
    cluster.world.runFor(200);
    expect(cluster.channelOf(B).fence.isFenced).toBe(true);
  });

  test('is fenced later if it was only invited, and started without contact', () => {
    const cluster = invitedAndRecovered();
    isolate(cluster, SURVIVOR);
    cluster.start(B);
    cluster.world.runFor(3_000);
    heal(cluster);
    cluster.world.runFor(4_000);
    expect(cluster.channelOf(B).fence.isFenced).toBe(true);
  });
});

describe.each([19, 20, 21])('a member that kept running (seed %i)', (seed) => {
  const fetchBlock = (cluster: MemoryCluster, number: number) =>
    cluster.request(subjects.fetchFrom(CHANNEL, A), `${number}`, { [headerNames.detour]: 'true' });

  function timeRead(cluster: MemoryCluster): number {
    const startMs = cluster.world.nowMs;
    expect(cluster.call(subjects.fetch(CHANNEL), '1').status).toBe(200);
    return cluster.world.nowMs - startMs;
  }

  function delaySurvivor(cluster: MemoryCluster, delayMs: number): void {
    cluster.delayMsOf = ({ from, to }) =>
      [from, to].includes(SURVIVOR) && ![from, to].includes('client') ? delayMs : 0;
  }

  function slowestReadMs(cluster: MemoryCluster): number {
    return Math.max(...Array.from({ length: 100 }, () => timeRead(cluster)));
  }

  /** A and B are each cut off, with the transaction `lost` in block 2. */
  function cutOffAndRecovered(delayMs = 0): MemoryCluster {
    const cluster = startCluster({ seed });
    delaySurvivor(cluster, delayMs);
    cluster.world.runFor(10_000);
    isolate(cluster, SURVIVOR);
    submit(cluster, 'lost', A);
    cluster.world.runFor(1_000);
    cluster.isCut = (from, to) => from !== to && ![from, to].includes('client');
    recoverOn(cluster, SURVIVOR);
    return cluster;
  }

  test.each([0, 40, 150, 450])('confirms nothing once reconnected, %i ms away', (delayMs) => {
    const cluster = cutOffAndRecovered(delayMs);
    heal(cluster);
    const block = fetchBlock(cluster, 2);
    const lookups = Array.from({ length: 20 }, () =>
      cluster.request(subjects.transaction(CHANNEL), 'lost'),
    );
    cluster.world.runFor(5_000);
    expect(block.json.error.code).toBe('NO_ANSWER');
    const outcomes = lookups.map(({ json }) => json.state ?? json.error.code);
    expect(new Set(outcomes)).toEqual(new Set(['NO_ANSWER', 'unknown']));
  });

  test('does not release a read with checks that began before it', () => {
    const cluster = cutOffAndRecovered();
    const early = fetchBlock(cluster, 2);
    cluster.world.runFor(8);
    heal(cluster);
    const late = fetchBlock(cluster, 2);
    cluster.world.runFor(2_000);
    expect([early.done, late.json.error.code]).toEqual([true, 'NO_ANSWER']);
  });

  test('serves reads promptly while the other members are down', () => {
    const cluster = startCluster({ seed });
    for (const name of [B, SURVIVOR]) cluster.kill(name);
    cluster.world.runFor(5_000);
    expect(timeRead(cluster)).toBeLessThan(10);
  });

  test.each([A, B])('%s delays a read by a few round trips after five seconds alone', (name) => {
    const cluster = startCluster({ seed });
    const others: string[] = [A, B, SURVIVOR].filter((other) => other !== name);
    cluster.isCut = (from, to) => others.includes(from) || others.includes(to);
    cluster.world.runFor(5_000);
    const startMs = cluster.world.nowMs;
    const detour = { [headerNames.detour]: 'true' };
    expect(cluster.call(subjects.fetchFrom(CHANNEL, name), '1', detour).status).toBe(200);
    expect(cluster.world.nowMs - startMs).toBeLessThan(30);
  });

  test('delays a read by a few round trips if its cluster had only just started', () => {
    const cluster = new MemoryCluster({ seed, orderers: 3 });
    cluster.start();
    const startMs = cluster.world.nowMs;
    submit(cluster, 'kept', cluster.awaitLeader());
    // The slow polls have not run yet.
    cluster.world.runFor(startMs + 2_500 - cluster.world.nowMs);
    isolate(cluster, A);
    cluster.world.runFor(5_000);
    expect(slowestReadMs(cluster)).toBeLessThan(30);
  });

  test('serves reads promptly while a subscriber hides that the other members are down', () => {
    const cluster = startCluster({ seed });
    for (const name of [B, SURVIVOR]) cluster.kill(name);
    cluster.world.runFor(5_000);
    cluster.broker.connect({ name: 'monitor' }).subscribe('cairn.>', () => {});
    expect(slowestReadMs(cluster)).toBeLessThan(30);
  });

  test('serves reads promptly after it restarts while the other members are silent', () => {
    const cluster = startCluster({ seed });
    isolate(cluster, A);
    restart(cluster, A);
    cluster.world.runFor(4_100);
    expect(slowestReadMs(cluster)).toBeLessThan(125);
  });

  test('does not judge a silent member by the slow reply that it sent last', () => {
    const cluster = startCluster({ seed });
    delaySurvivor(cluster, 400);
    cluster.channelOf(A).fence.checks.check(SURVIVOR);
    cluster.world.runFor(900);
    isolate(cluster, A);
    cluster.world.runFor(5_000);
    expect(slowestReadMs(cluster)).toBeLessThan(30);
  });

  test('gives a member the full time again once one of its frames has arrived', () => {
    const cluster = cutOffAndRecovered();
    const isFetch = (subject: string) => subject === subjects.fetchFrom(CHANNEL, SURVIVOR);
    cluster.delayMsOf = ({ subject }) => (isFetch(subject) ? 400 : 0);
    heal(cluster);
    cluster.world.runFor(200);
    const block = fetchBlock(cluster, 2);
    cluster.world.runFor(5_000);
    expect(block.json.error.code).toBe('NO_ANSWER');
  });

  test('stops checking once it has a quorum again', () => {
    const cluster = startCluster({ seed });
    for (const name of [B, SURVIVOR]) cluster.kill(name);
    cluster.world.runFor(5_000);
    cluster.start(B);
    cluster.awaitLeader();
    const { peers } = cluster.channelOf(A);
    expect(peers.hasBeenCutOff).toBe(true);
    const read = fetchBlock(cluster, 1);
    cluster.world.runFor(60_000);
    expect([read.status, peers.hasBeenCutOff]).toEqual([200, false]);
  });
});

test('no member counts as cut off in an idle channel, or after a failover', () => {
  const cluster = new MemoryCluster({ seed: 22, orderers: 5 });
  cluster.start();
  cluster.world.runFor(60_000);
  cluster.kill(cluster.awaitLeader());
  cluster.world.runFor(60_000);
  const cutOff = cluster.alive.filter(({ name }) => cluster.channelOf(name).peers.hasBeenCutOff);
  expect(cutOff).toEqual([]);
});

test('a forked copy serves the config block that it applied just before it stopped', () => {
  const cluster = startCluster({ seed: 18 });
  const channel = cluster.channelOf(B);
  changeTo(cluster.channelOf(A), { frozen: true });
  expect(cluster.world.runUntil(() => channel.config.frozen === true, 1_000)).toBe(true);
  expect(channel.visible.height).toBeLessThan(channel.height);
  channel.fence.stop(2);
  cluster.world.runFor(100);
  const { json } = cluster.call(subjects.fetchFrom(CHANNEL, B), 'config');
  expect(json).toMatchObject({ block: { number: channel.configAt.number } });
});

test('the recovered side does not follow members that cannot be fenced', () => {
  const cluster = recovered(7, 4);
  cluster.start(A, B);
  // Like orderers of release 0.13, these never check, and adopt the recovered leader's term.
  for (const name of [A, B]) {
    const { fence } = cluster.channelOf(name);
    fence.checks.check = () => {};
    fence.admits = () => true;
  }
  cluster.world.runFor(4_000);
  cluster.kill(SURVIVOR);
  cluster.world.runFor(5_000);
  expect(cluster.channelOf(cluster.awaitLeader()).term).toBeGreaterThan(RECOVERY_TERM_INCREMENT);
  cluster.start(SURVIVOR);
  const followsOld = () => [A, B].some((name) => cluster.channelOf(SURVIVOR).leaderName === name);
  expect(cluster.world.runUntil(followsOld, 20_000)).toBe(false);
  submit(cluster, 'later', SURVIVOR);
});

describe.each([8, 9, 10])('a mistaken recovery (seed %i)', (seed) => {
  /** The majority keeps ordering while the survivor is cut off and recovers. */
  function mistaken(): MemoryCluster {
    const cluster = startCluster({ seed });
    isolate(cluster, SURVIVOR);
    recoverOn(cluster, SURVIVOR);
    submit(cluster, 'minority', SURVIVOR);
    for (const id of ['majority-1', 'majority-2']) submit(cluster, id, A);
    cluster.world.runFor(1_000);
    heal(cluster);
    cluster.world.runFor(4_000);
    return cluster;
  }

  test('stops the majority, which keeps its blocks', () => {
    const cluster = mistaken();
    expect(codesOf(cluster, A, B, SURVIVOR)).toEqual([FORKED, FORKED, null]);
    expect(infoOf(cluster, B).fence).toMatchObject({ forkedAt: 2, abandonedBlocks: 2 });
    expect(lookUp(cluster, 'minority')).toEqual(['committed']);
  });

  test.each([false, true])('is undone despite a slow clock (after a restart: %s)', (restarts) => {
    const cluster = mistaken();
    cluster.clockAheadMs.set(A, -86_400_000);
    if (restarts) {
      cluster.kill(SURVIVOR);
      restart(cluster, A, B);
    }
    recoverOn(cluster, A);
    if (restarts) cluster.start(SURVIVOR);
    awaitVoters(cluster, [A, B]);
    cluster.world.runFor(3_000);
    expect(codesOf(cluster, A, B, SURVIVOR)).toEqual([null, null, FORKED]);
    expect(infoOf(cluster, SURVIVOR).fence).toMatchObject({
      forkedAt: 2,
      abandonedBlocks: 3,
      recovery: { orderer: A, isTied: false },
    });
    expect(lookUp(cluster, 'majority-2')).toEqual(['committed']);
    expect(lookUp(cluster, 'minority')).toEqual(['unknown']);
    restart(cluster, A, B, SURVIVOR);
    cluster.awaitLeader();
    submit(cluster, 'afterward');
    expect(codesOf(cluster, A, B, SURVIVOR)).toEqual([null, null, FORKED]);
  });

  test('and a rival that did not know of it both stop, until one side is recovered again', () => {
    const cluster = recovered(seed, 2);
    cluster.kill(SURVIVOR);
    cluster.start(A);
    recoverOn(cluster, A);
    cluster.start(SURVIVOR);
    cluster.world.runFor(4_000);
    expect(codesOf(cluster, A, SURVIVOR)).toEqual([FORKED, FORKED]);
    const { fence, problem } = infoOf(cluster, SURVIVOR);
    expect(fence.recovery).toMatchObject({ orderer: A, isTied: true });
    expect(problem.message).toContain(`"cairn recover ${SURVIVOR} -c ${CHANNEL} --force"`);
    recoverOn(cluster, SURVIVOR);
    cluster.world.runFor(4_000);
    expect(codesOf(cluster, A, SURVIVOR)).toEqual([FORKED, null]);
    expect(infoOf(cluster, A).fence.recovery).toMatchObject({ orderer: SURVIVOR, isTied: false });
    expect(lookUp(cluster, 'new')).toEqual(['committed']);
  });
});

describe('a recovery block from a stopped member', () => {
  const administrator = signerOf(9);

  /** Builds the survivor's recovery without approvals, on top of its latest block. */
  function recoveryOf(cluster: MemoryCluster, channel: string): Block {
    const { state } = cluster.channelOf(SURVIVOR, channel).log.newest;
    const survivor = { name: SURVIVOR as OrdererName, directory: 77 };
    const config = recoveredConfig(state.config.config, survivor);
    const { signer } = cluster.node(SURVIVOR);
    const term = state.term + RECOVERY_TERM_INCREMENT;
    const origin = { crypto: nodeCrypto, signer, term, proposer: 3, wallMs: cluster.wallMs };
    return nextBlock(origin, state, (number) => configBlockPart(number, config, [], true));
  }

  /** Replaces the survivor with a service that serves its blocks and then the recovery. */
  function serveRecovery(cluster: MemoryCluster, channel = CHANNEL): { requests: number } {
    const blocks = [...cluster.blocksOf(SURVIVOR, channel), recoveryOf(cluster, channel)];
    cluster.kill(SURVIVOR);
    const served = { requests: 0 };
    const bus = cluster.broker.connect({ name: SURVIVOR });
    bus.subscribe(subjects.fetchFrom(CHANNEL, SURVIVOR), ({ payload, reply }) => {
      const wanted = utf8Decode(payload);
      served.requests += 1;
      bus.publish(reply!, blocks.at(wanted === 'config' ? -1 : Number(wanted))!.bytes);
    });
    cluster.world.runFor(5_000);
    return served;
  }

  function expectUnfenced(cluster: MemoryCluster): void {
    restart(cluster, B);
    cluster.world.runFor(3_000);
    expect([A, B].map((name) => infoOf(cluster, name).fence)).toEqual([undefined, undefined]);
    submit(cluster, 'afterward', cluster.awaitLeader());
  }

  test('fences the others if the channel has no admins policy', () => {
    const cluster = startCluster({ seed: 11 });
    serveRecovery(cluster);
    expect([A, B].map((name) => cluster.channelOf(name).fence.isFenced)).toEqual([true, true]);
  });

  test('fences nobody if it lacks the required approvals', () => {
    const cluster = startCluster({ seed: 11, policies: adminsOf(administrator) });
    expect(serveRecovery(cluster).requests).toBeGreaterThan(2);
    expectUnfenced(cluster);
  });

  test('fences nobody if it belongs to another channel', () => {
    const cluster = startCluster({ seed: 11, channels: [CHANNEL, 'other'] });
    expect(serveRecovery(cluster, 'other').requests).toBeGreaterThan(2);
    expectUnfenced(cluster);
  });

  test.each([
    ['ignores', signerOf(10), null],
    ['obeys', administrator, FORKED],
  ])('is checked against later settings: a copy %s it', (_, successor, code) => {
    const cluster = startCluster({ seed: 12, policies: adminsOf(administrator) });
    const change = (settings: Partial<ChannelSettings>): void => {
      const channel = cluster.channelOf(A);
      const { config, settledBy } = channel.configAt;
      const next = settingsOf({ ...config, ...settings });
      const at = { channelId: channel.channelId, settledBy };
      const approvals = [...new Set([administrator, successor])]
        .map((signer) => approveSettings(nodeCrypto, signer, at, next))
        .sort((left, right) => (left.key < right.key ? -1 : 1));
      expect(changeTo(channel, settings, { approvals })).toEqual([]);
    };
    loseMajority(
      cluster,
      () => change({ policies: adminsOf(successor), frozen: true }),
      administrator,
    );
    cluster.start(A, B);
    cluster.world.runFor(5_000);
    expect(cluster.channelOf(A).config.frozen).toBe(true);
    expect(codesOf(cluster, A, B, SURVIVOR)).toEqual([code, code, null]);
    expect(cluster.channelOf(SURVIVOR).isLeader).toBe(true);
  });
});

describe('the checks', () => {
  const channels = [CHANNEL, ...Array.from({ length: 19 }, (_, at) => `tenant${at}`)];

  function countRequests(cluster: MemoryCluster, forMs: number): number {
    let requests = 0;
    for (const channel of cluster.alive.flatMap(({ orderer }) => orderer!.channels)) {
      const { checks } = channel.fence;
      const check = checks.check.bind(checks);
      checks.check = (...parameters) => {
        requests += 1;
        check(...parameters);
      };
    }
    cluster.world.runFor(forMs);
    return requests;
  }

  test('query each peer for one channel in three seconds while all follow the leader', () => {
    const requests = countRequests(startCluster({ seed: 13, channels }), 30_000);
    expect(requests).toBeLessThanOrEqual(3 * 2 * 10);
  });

  test('query a stopped member for one channel per poll, however many it has', () => {
    const cluster = startCluster({ seed: 13, channels });
    cluster.kill(SURVIVOR);
    cluster.world.runFor(20_000);
    expect(countRequests(cluster, 30_000)).toBeLessThanOrEqual(2 * (30 + 2 * 10));
  });

  test('tell a reader that a member is silent, although held requests keep querying it', () => {
    const cluster = startCluster({ seed: 14 });
    isolate(cluster, A);
    cluster.world.runFor(5_000);
    const histories: unknown[] = [];
    cluster.channelOf(A).fence.checks.read(B, (history) => histories.push(history));
    for (let round = 0; round < 30; round++) {
      cluster.request(subjects.fetchFrom(CHANNEL, A), '1', { [headerNames.detour]: 'true' });
      cluster.world.runFor(100);
    }
    expect(histories).toEqual([null]);
  });

  test('tell a reader when the channel closes', () => {
    const { checks } = startCluster({ seed: 14 }).channelOf(A).fence;
    const histories: unknown[] = [];
    checks.read(B, (history) => histories.push(history));
    checks.close();
    expect(histories).toEqual([null]);
  });

  test('delay a start by at most one election timeout if a member is frozen', () => {
    const cluster = startCluster({ seed: 14 });
    isolate(cluster, SURVIVOR);
    restart(cluster, A, B);
    const { electionTimeoutMs } = cluster.channelOf(A).peers;
    const isLed = () => [A, B].some((name) => cluster.channelOf(name).isLeader);
    cluster.world.runFor(electionTimeoutMs + 10);
    expect([A, B].map((name) => cluster.channelOf(name).fence.isHeld)).toEqual([false, false]);
    expect(cluster.world.runUntil(isLed, 3 * electionTimeoutMs)).toBe(true);
  });
});
