import { expect, test } from 'vitest';
import { QuorumChecks } from '../../src/state/quorum-checks.ts';

function createLeader() {
  const rounds = { started: 0, confirmed: 0 };
  const checks = new QuorumChecks({
    startQuorumCheck: () => ++rounds.started,
    isConfirmed: (round) => round <= rounds.confirmed,
  });
  const completed: string[] = [];
  return {
    checks,
    completed,
    request(name: string): void {
      checks.request(() => completed.push(name));
      checks.advance();
    },
    confirm(round: number): void {
      rounds.confirmed = round;
      checks.advance();
    },
  };
}

test.each([
  ['a reply that takes several ticks', 1],
  ['the reply to a retransmission', 2],
])('%s completes a quorum check', (_name, round) => {
  const { checks, completed, request, confirm } = createLeader();
  request('read');
  checks.retransmit();
  checks.retransmit();
  confirm(round);
  expect(completed).toEqual(['read']);
});

test('a round that started before a check was requested does not complete it', () => {
  const { checks, completed, request, confirm } = createLeader();
  request('early');
  checks.retransmit();
  request('late');
  confirm(2);
  expect(completed).toEqual(['early']);
  confirm(3);
  expect(completed).toEqual(['early', 'late']);
});
