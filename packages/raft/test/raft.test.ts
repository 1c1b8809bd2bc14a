import { describe, expect, test } from 'vitest';
import { bytes, Network } from './network.ts';

describe('the core', () => {
  test('lets three voters elect a leader, replicate and apply', () => {
    const net = new Network(3);
    net.campaign(1);
    expect(net.roles).toBe('1:leader@1 2:follower@1 3:follower@1');
    expect(net.propose(1, 'a')).toEqual({ ok: true, term: 1, index: 2 });
    expect([1, 2, 3].map((member) => net.node(member).data)).toEqual([['a'], ['a'], ['a']]);
  });

  test('returns the same empty effects from take when there is nothing to do', () => {
    const net = new Network(1);
    net.campaign(1);
    expect(net.core(1).hasEffects()).toBe(false);
    expect(net.core(1).take()).toBe(net.core(1).take());
  });

  test('rejects proposals on a follower, and identifies the leader', () => {
    const net = new Network(3);
    net.campaign(2);
    expect(net.core(1).propose(bytes('x'))).toEqual({ ok: false, reason: 'notLeader', leader: 2 });
  });
});
