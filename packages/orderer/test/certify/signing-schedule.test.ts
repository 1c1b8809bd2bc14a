/** Tests which tree sizes a voter signs while its routine windows are long. */
import { expect, test } from 'vitest';
import {
  SigningSchedule,
  type SigningScheduleDependencies,
} from '../../src/certify/signing-schedule.ts';
import { createSigningPaces } from '../../src/resources/signing-pace.ts';
import type { ChannelRecord } from '../../src/state/channel-record.ts';
import { MemoryCluster } from '../support/memory-cluster.ts';

/** Starts a voter whose log holds blocks up to `foundNumber` that are not applied yet. */
function startVoter(foundNumber = 0) {
  const cluster = new MemoryCluster({ seed: 1, orderers: 1 });
  cluster.start();
  const { channelId, config, configAt } = cluster.channelOf(cluster.awaitLeader());
  const paces = createSigningPaces();
  while (paces.routine.windowMs < 800) paces.routine.signed(0);
  const found = {};
  const state = { number: 0, timestampMs: 0, config: configAt };
  const base = { term: 1, state };
  const entryAt = () => (base.state.number < foundNumber ? found : undefined);
  const log = { config, newest: found, entryAt, height: 1, base };
  const channel = {
    channelId,
    log,
    recoveries: [],
    host: { paces },
    clock: cluster.world.clockOf(() => true),
    time: { nowMs: 0 },
    raft: { statusSummary: { leader: 1, term: 1 } },
    orderer: cluster.node('orderer1').orderer!.identity,
  };
  const tree = { isComplete: true, size: 1, root: () => channelId };
  const cosignatures = {
    newest: null,
    begin: (checkpoint: object) => ({ checkpoint }),
    isCosigner: () => true,
    cosign: ({ checkpoint }: { checkpoint: object }) => checkpoint,
  };
  const signed: number[] = [];
  const send = ({ size }: { size: number }) => size > 0 && signed.push(size);
  const deps = { tree, cosignatures, send } as unknown as SigningScheduleDependencies;
  const schedule = new SigningSchedule(channel as unknown as ChannelRecord, deps);
  const apply = (...timestampsMs: number[]): void => {
    for (const timestampMs of timestampsMs) {
      const previous = log.base.state;
      log.base.state = { ...previous, number: previous.number + 1, timestampMs };
      log.height = ++tree.size;
      schedule.applied(previous.timestampMs);
    }
  };
  return { schedule, apply, signed };
}

test('an expedited channel signs the latest skipped size, and then every short window', () => {
  const { schedule, apply, signed } = startVoter();
  apply(50, 100, 110);
  expect(signed).toEqual([]);
  schedule.expedite();
  apply(120, 150);
  expect(signed).toEqual([3, 6]);
});

test('a skipped size is not signed after a larger one', () => {
  const { schedule, apply, signed } = startVoter();
  apply(50, 800);
  schedule.expedite();
  expect(signed).toEqual([3]);
});

test('a skipped size is not signed if a larger one may have been signed before a restart', () => {
  const { schedule, apply, signed } = startVoter(2);
  apply(50, 60);
  schedule.expedite();
  expect(signed).toEqual([]);
});

test('a skipped root is not signed after the tree was found to be wrong', () => {
  const { schedule, apply, signed } = startVoter();
  apply(50);
  schedule.forget();
  schedule.expedite();
  expect(signed).toEqual([]);
});
