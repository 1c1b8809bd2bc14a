/** Log lines use the wording of etcd's Raft, which operators already know. */
import { renderConf } from '@cairn/raft';
import { describe, expect, test } from 'vitest';
import { conf, Network } from './network.ts';

const linesOf = (net: Network, member: number): string[] =>
  net.node(member).events.flatMap((event) => (event.type === 'trace' ? event.text : []));

describe('the log lines match etcd', () => {
  test('for a complete election', () => {
    const net = new Network(5, { preVote: true, checkQuorum: true });
    net.campaign(3);
    const lines = linesOf(net, 3);
    expect(lines).toContain('3 is starting a new election at term 0');
    expect(lines).toContain('3 became pre-candidate at term 0');
    expect(lines).toContain(
      '3 [quorum:3] has received 3 MsgPreVoteResp votes and 0 vote rejections',
    );
    expect(lines).toContain('3 became candidate at term 1');
    expect(lines).toContain('3 [logterm: 0, index: 0] sent MsgVote request to 1 at term 1');
    expect(lines).toContain('3 received MsgVoteResp from 1 at term 1');
    expect(lines).toContain('3 became leader at term 1');
    expect(lines).toContain('Raft leader changed: 0 -> 3');
    expect(linesOf(net, 1)).toContain(
      '1 [logterm: 0, index: 0, vote: 0] cast MsgVote for 3 [logterm: 0, index: 0] at term 1',
    );
  });

  test('for a rejoin that is ignored because of the lease', () => {
    const net = new Network(3, { preVote: true, checkQuorum: true });
    net.campaign(1);
    net.node(3).crash();
    net.campaign(3);
    expect(linesOf(net, 1)).toContain(
      '1 [logterm: 1, index: 1, vote: 1] ignored MsgPreVote from 3 [logterm: 1, index: 1] at term 1: lease is not expired (remaining ticks: 10)',
    );
  });

  test('for a lost quorum, which is a warning, and for a lost leader', () => {
    const net = new Network(3, { preVote: true, checkQuorum: true });
    net.campaign(1);
    expect(linesOf(net, 2)).toContain('raft.node: 2 elected leader 1 at term 1');
    net.isolate(1);
    net.tick(1, 25);
    const text = '1 stepped down to follower since quorum is not active';
    expect(net.node(1).events).toContainEqual({ type: 'trace', level: 'warn', text });
    expect(linesOf(net, 1)).toContain('raft.node: 1 lost leader 1 at term 1');
  });

  test('for configurations', () => {
    const joint = conf([2, 10], {
      outgoing: [1, 2],
      learners: [5],
      learnersNext: [1],
    });
    expect(renderConf(joint)).toBe('voters=(2 a)&&(1 2) learners=(5) learners_next=(1)');
  });
});
