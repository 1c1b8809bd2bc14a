import type { ServiceRequest } from '@cairn/transport';
import { expect, test } from 'vitest';
import type { Channel } from '../../src/channel/channel.ts';
import { HeldRequests } from '../../src/endpoints/held-requests.ts';
import { RequestMemory } from '../../src/resources/request-memory.ts';

const PAYLOAD_BYTES = 100_000;

/** A copy without a quorum, which has memory for three requests. */
function setUp() {
  const peers = { hasBeenCutOff: true, forgetCutOff: () => {} };
  const pending: (() => void)[] = [];
  const fence = { isHeld: false, checks: { checkAll: (done: () => void) => pending.push(done) } };
  const heldMemory = new RequestMemory(3.5 * PAYLOAD_BYTES);
  const held = new HeldRequests({ channel: { peers, fence } as unknown as Channel, heldMemory });
  const released: string[] = [];
  const request = { subject: 'cairn.mychannel.fetch', payload: new Uint8Array(PAYLOAD_BYTES) };
  const hold = (name: string) => held.hold(request as ServiceRequest, () => released.push(name));
  const endChecks = () => pending.shift()!();
  return { held, peers, pending, heldMemory, released, hold, endChecks };
}

test('requests that arrive during the checks share the next ones', () => {
  const { hold, endChecks, released, pending } = setUp();
  for (const name of ['a', 'b', 'c']) hold(name);
  endChecks();
  expect(released).toEqual(['a']);
  endChecks();
  expect([released, pending]).toEqual([['a', 'b', 'c'], []]);
});

test('a request does not overtake earlier ones when the quorum returns', () => {
  const { held, peers, hold, endChecks, released } = setUp();
  hold('a');
  peers.hasBeenCutOff = false;
  expect(held.isHolding).toBe(true);
  hold('b');
  endChecks();
  expect([released, held.isHolding]).toEqual([['a', 'b'], false]);
});

test('memory is limited, and is returned on a release and on closing', () => {
  const { held, hold, endChecks, heldMemory, released } = setUp();
  expect(['a', 'b', 'c', 'd'].map(hold)).toEqual([true, true, true, false]);
  endChecks();
  expect(hold('e')).toBe(true);
  held.close();
  endChecks();
  expect([released, heldMemory.totalBytes]).toEqual([['a'], 0]);
});

test('a burst of small requests that share a socket buffer is held in full', () => {
  const { held } = setUp();
  const buffer = new Uint8Array(64 * 1024);
  const outcomes = Array.from({ length: 3_000 }, (_, at) => {
    const request = { subject: 'cairn.mychannel.fetch', payload: buffer.subarray(at, at + 1) };
    return held.hold(request as ServiceRequest, () => {});
  });
  expect(new Set(outcomes)).toEqual(new Set([true]));
});
