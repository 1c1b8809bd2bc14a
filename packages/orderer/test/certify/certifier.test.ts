import { utf8 } from '@cairn/ledger';
import { rejection } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import type { Certification } from '../../src/certify/certification.ts';
import { Certifier } from '../../src/certify/certifier.ts';
import { toFetchResult } from '../../src/fetch-result.ts';

/**
 * A channel that permanently lacks the proof of one voter change (a handover), as happens if voters
 * are down during the change.
 */
const lacking = (name: string, number: number) =>
  channelWith(name, false, { missing: [number], notFound() {}, giveUp() {}, accept: () => false });

/** A channel in which a node is waiting to become a voter. */
const waiting = (name: string) =>
  channelWith(name, true, { missing: [], newest: 3, needsQuery: () => true, confirm() {} });

function channelWith(
  name: string,
  isLeader: boolean,
  handovers: object,
  nodes = ['orderer1', 'orderer2'].map((each) => ({ name: each })),
) {
  const config = { members: nodes, nodes };
  const nothingDue = { isDue: () => false, contradictions: { isDue: () => false } };
  const all = { mayStore: () => true, ...handovers };
  const stored = { tree: { isStored: true }, innerNodes: { writeIfDue() {} } };
  const certification = { ...nothingDue, ...stored, handovers: all };
  return { name, isLeader, config, certification } as unknown as {
    readonly name: string;
    readonly isLeader: boolean;
    readonly config: never;
    readonly certification: Certification;
  };
}

test('a voter-change proof that is missing on every member does not delay requests for other channels', () => {
  const queried: string[] = [];
  const channels = [lacking('first', 5), lacking('second', 7)];
  const certifier = new Certifier({
    ordererName: 'orderer1',
    channels: () => channels,
    monotonicMs: () => 0,
    fetch: (_orderer, channel, request, done) => {
      queried.push(`${channel} ${request}`);
      done(toFetchResult(new Uint8Array()));
    },
    runOrFail: (_channel, work) => work(),
  });
  for (let ticks = 0; ticks < 50; ticks++) certifier.tick();
  expect(queried).toEqual(['first handover 5', 'second handover 7']);
});

test('a node that is down does not delay the promotion of nodes in other channels', () => {
  const queried: string[] = [];
  const channels = [waiting('first'), waiting('second')];
  const certifier = new Certifier({
    ordererName: 'orderer3',
    channels: () => channels,
    monotonicMs: () => 0,
    fetch: (_orderer, channel, _request, done) => {
      queried.push(channel);
      done(toFetchResult(null));
    },
    runOrFail: (_channel, work) => work(),
  });
  for (let ticks = 0; ticks < 24; ticks++) certifier.tick();
  expect(queried).toEqual(['first', 'second', 'first', 'second']);
});

describe('a missing proof of a voter change', () => {
  /** Searches for the proof of the voter change in block 7, given each other member's reply. */
  function search(replies: Readonly<Record<string, object | null>>) {
    const said: string[] = [];
    const others = Object.keys(replies).map((name) => ({ name }));
    const missing = [7];
    const lacksNow = {
      missing,
      accept: () => false,
      notFound: () => said.push('asked for again'),
      giveUp: () => {
        said.push('given up');
        missing.pop();
      },
    };
    const channel = channelWith('first', false, lacksNow, others);
    const certifier = new Certifier({
      ordererName: 'orderer1',
      channels: () => [channel],
      monotonicMs: () => 0,
      fetch: (orderer, _channel, _request, done) => {
        said.push(orderer);
        const reply = replies[orderer]!;
        done(toFetchResult(reply && utf8(JSON.stringify(reply))));
      },
      runOrFail: (_channel, work) => work(),
    });
    for (let ticks = 0; ticks < 30; ticks++) certifier.tick();
    return said;
  }
  const none = rejection('BLOCK_NOT_FOUND');

  test('is no longer requested once every other member reports that it does not have the proof', () => {
    expect(search({ orderer2: none, orderer3: none })).toEqual([
      ...['orderer2', 'orderer3', 'given up'],
    ]);
  });

  test.each([null, rejection('THROTTLED'), rejection('DATA_DAMAGED')])(
    'is requested again if a member gives no clear reply',
    (reply) => {
      expect(search({ orderer2: none, orderer3: reply })).toEqual([
        ...['orderer2', 'orderer3', 'asked for again'],
      ]);
    },
  );

  test('is requested from all members, even if a different proof was found in the meantime', () => {
    const queried: string[] = [];
    const missing = [5];
    const handovers = { missing, accept: () => false, notFound() {}, giveUp() {} };
    const others = ['orderer2', 'orderer3', 'orderer4'].map((name) => ({ name }));
    const channel = channelWith('first', false, handovers, others);
    const certifier = new Certifier({
      ordererName: 'orderer1',
      channels: () => [channel],
      monotonicMs: () => 0,
      fetch: (orderer, _channel, request, done) => {
        queried.push(`${orderer} ${request}`);
        // The orderer has now created this proof itself, and lacks the proof of a different change.
        if (queried.length === 2) missing[0] = 7;
        done(toFetchResult(utf8(JSON.stringify(none))));
      },
      runOrFail: (_channel, work) => work(),
    });
    for (let ticks = 0; ticks < 28; ticks++) certifier.tick();
    expect(queried.slice(0, 5)).toEqual([
      'orderer2 handover 5',
      'orderer3 handover 5',
      ...['orderer2 handover 7', 'orderer3 handover 7', 'orderer4 handover 7'],
    ]);
  });
});
