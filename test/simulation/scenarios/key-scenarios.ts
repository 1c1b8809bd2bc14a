/** Scenarios in which an orderer that lacks a key's newest version is queried for it. */
import type { KeyReply } from '@cairn/transport';
import { subjects } from '../world/cluster.ts';
import { CHANNEL, dropping, type Harness, partition, type Reply } from './harness.ts';
import type { Scenario } from './scenario.ts';

const REQUESTS = ['key account', 'key account after=1', 'key account reverse limit=1'];

/** Version 2 has a receipt, so no reply may end the history before it. */
function checkReads(harness: Harness, orderer: string): void {
  const bus = harness.cluster.connectClient('key-reader');
  const replies = new Map<string, KeyReply & Reply>();
  for (const request of REQUESTS) {
    const subject = subjects.fetchFrom(CHANNEL, orderer);
    bus.request(subject, Buffer.from(request), { timeoutMs: 10_000 }, (outcome) => {
      if (outcome.kind !== 'reply') return;
      replies.set(request, JSON.parse(Buffer.from(outcome.message.payload).toString()));
    });
  }
  harness.until('the reads are answered', () => replies.size === REQUESTS.length);
  for (const [request, { error, entries, truncated }] of replies) {
    const isTrue = error
      ? ['NO_LEADER', 'NO_ANSWER'].includes(error.code)
      : entries.some(({ version }) => version === 2) || (truncated && !request.includes('reverse'));
    harness.check(isTrue, `"${request}" omitted version 2 (${error?.code ?? 'no error'})`);
  }
}

export const keyScenarios: readonly Scenario[] = [
  {
    key: 'key on a lagging follower',
    name: 'a follower that lacks the newest version of a key reports no older one as the newest',
    play(harness) {
      harness.begin();
      harness.committed('account@1', 'orderer1');
      harness.untilAgreed();
      harness.interceptor.rule = dropping(
        ({ to, message }) => to === 'orderer3' && message.type === 'append',
      );
      harness.committed('account@2', 'orderer1');
      checkReads(harness, 'orderer3');
      harness.finish();
    },
  },
  {
    key: 'key on a deposed leader',
    name: 'a deposed leader reports no stale version of a key as the newest',
    play(harness) {
      harness.begin();
      harness.committed('account@1', 'orderer1');
      harness.untilAgreed();
      const others = ['orderer2', 'orderer3'];
      harness.interceptor.rule = partition(['orderer1'], others);
      harness.node('orderer1').pause();
      harness.committed('account@2', harness.untilLeader(others));
      harness.node('orderer1').resume();
      harness.check(harness.channel('orderer1').isLeader, 'orderer1 knows of no other leader');
      checkReads(harness, 'orderer1');
      harness.finish();
    },
  },
];
