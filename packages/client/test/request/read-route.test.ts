import { expect, test } from 'vitest';
import { type ReadKind, ReadRoute } from '../../src/request/read-route.ts';
import { VirtualTime } from '../support/virtual-time.ts';

/** Returns a route that has seen every third reply of this kind take 100 ms instead of 5. */
function afterUnevenReplies(kind: ReadKind): ReadRoute {
  const leaders = { known: 'orderer1', isSoleMember: false, refresh: () => {} };
  const route = new ReadRoute(new VirtualTime(), leaders);
  for (let count = 1; count <= 30; count++) {
    route.noteReply(kind, null, count % 3 === 0 ? 100 : 5);
  }
  return route;
}

test('a steady share of slow replies sends every kind of read to the leader', () => {
  const route = afterUnevenReplies('key');
  expect([route.targetOf('key'), route.targetOf('history')]).toEqual(['orderer1', 'orderer1']);
});

test("slow pages of a key's history stay spread over the members", () => {
  const route = afterUnevenReplies('history');
  expect([route.targetOf('key'), route.targetOf('history')]).toEqual([null, null]);
});
