/** Tests which appends share a frame, and which need no frame. */

import { nodeCrypto } from '@cairn/platform';
import type { Entry, Index, MemberId, Message, Term } from '@cairn/raft';
import type { Store } from '@cairn/store';
import { expect, test } from 'vitest';
import { NO_START } from '../../src/frames/index.ts';
import type { OrdererRecord } from '../../src/peers/orderer-record.ts';
import { Outbound } from '../../src/peers/outbound.ts';
import { PeerTable } from '../../src/peers/peer-table.ts';
import { PeerVersions } from '../../src/peers/peer-versions.ts';
import { Traffic } from '../../src/peers/traffic.ts';
import type { Ports } from '../../src/ports.ts';
import { thisRelease } from '../../src/release.ts';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';

const [second, third] = [2 as MemberId, 3 as MemberId];

function sending() {
  const cluster = new MemoryCluster({ seed: 33, orderers: 3 });
  cluster.start();
  cluster.awaitLeader();
  const channel = cluster.channelOf('orderer1');
  const arrived: string[] = [];
  cluster.clientBus.subscribe('cairn.*.raft.>', ({ subject }) => arrived.push(subject));
  const { signer } = cluster.node('orderer1');
  const { random } = cluster.world;
  const memberBus = cluster.broker.connect({ name: 'sender' });
  const clock = cluster.world.clockOf(() => true);
  const ports = { memberBus, random, clock } as Partial<Ports> as Ports;
  const { store } = cluster.node('orderer1').orderer!;
  const known = { ordererName: 'sender', crypto: nodeCrypto, signer, ports, store };
  const table = new PeerTable({
    ...known,
    channels: () => [channel],
    catchUp: { behind: () => 0 },
  });
  const orderer = {
    subjects,
    ordererName: 'sender',
    crypto: nodeCrypto,
    traffic: new Traffic(),
    ports,
    store: { directory: 1 } as Partial<Store> as Store,
  } as Partial<OrdererRecord>;
  const outbound = new Outbound(orderer as OrdererRecord, {
    table,
    versions: new PeerVersions(thisRelease, 'sender'),
    starts: { marksFor: () => ({ own: NO_START, known: NO_START }), mayPromise: () => true },
    seal: { of: () => new Uint8Array(8) } as never,
  });
  /** Sends each list of messages in a separate flush, and returns the subjects used. */
  const subjectsOf = (...turns: readonly (readonly Message[])[]): string[] => {
    for (const messages of turns) {
      for (const message of messages) outbound.send(channel, message);
      outbound.flush();
    }
    cluster.world.runFor(10);
    return arrived.splice(0).filter((subject) => subject.endsWith('.sender'));
  };
  return { subjectsOf };
}

const append: Message = {
  type: 'append',
  from: 1 as MemberId,
  to: second,
  term: 9 as Term,
  prevIndex: 1 as Index,
  prevTerm: 1 as Term,
  commit: 1 as Index,
  entries: [],
};

const to = (orderer: string) =>
  subjects.raft({ channel: 'mychannel', to: orderer, from: 'sender' });
const toMembers = subjects.raftToMembers('mychannel', 'sender');

const entry: Entry = { index: 2 as Index, term: 9 as Term, kind: 'noop', data: new Uint8Array() };
const withEntry = { ...append, entries: [entry] };

test('the same append for several members is one frame', () => {
  const { subjectsOf } = sending();
  expect(subjectsOf([append, { ...append, to: third }])).toEqual([toMembers]);
});

test('an append that is repeated for one node is sent once, directly to that node', () => {
  const { subjectsOf } = sending();
  expect(subjectsOf([append, append])).toEqual([to('orderer2')]);
});

test('the next entries for a member carry the commit index, so no separate notification is sent', () => {
  const { subjectsOf } = sending();
  const toSecond = to('orderer2');
  const backToBack = [[withEntry], [append], [withEntry], [append], [withEntry]];
  // Only the first notification is sent, because no block has followed a commit yet.
  expect(subjectsOf(...backToBack)).toEqual([toSecond, toSecond, toSecond, toSecond]);
  expect(subjectsOf([append])).toEqual([toSecond]);
});

test('a commit notification is not held after a pause between blocks', () => {
  const { subjectsOf } = sending();
  subjectsOf([withEntry], [append], [withEntry], [append]);
  expect(subjectsOf([withEntry], [append], [withEntry])).toHaveLength(3);
});
