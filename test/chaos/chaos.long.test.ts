/** A short chaos run, and tests that the checker detects each kind of violation. */
import { generateKeyPairSync } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { check, type Evidence, type NetworkEvidence, readChain } from './checker.ts';
import { History, type Outcome, payloadOf } from './history.ts';
import { runKills } from './kills.ts';
import { sampleChain } from './sample-chain.ts';

describe('Killing leaders for fifteen seconds', () => {
  test('violates no guarantee', { timeout: 120_000 }, async () => {
    const options = {
      transactions: 6_000,
      seconds: 15,
      everySeconds: 5,
      orderers: 5,
      blocksBefore: 0,
      apartMs: 0,
      plan: 'leader' as const,
    };
    const result = await runKills(options, () => {});
    expect(result.faults).toEqual([]);
    expect(result.logErrors).toEqual([]);
    expect(result.disturbances.length).toBeGreaterThanOrEqual(2);
    expect(result.submitted).toBe(options.transactions + 1);
    expect(result.acknowledged).toBeGreaterThan(options.transactions / 2);
    expect(new Set(result.digests.values()).size).toBe(1);
    expect(result.digests.size).toBe(2 * options.orderers);
  });
});

describe('Cutting a link between sites', () => {
  test('violates no guarantee, and stalls no client', { timeout: 300_000 }, async () => {
    const load = { transactions: 1_000, seconds: 10, everySeconds: 1, blocksBefore: 0 };
    // The limit is generous, because a stranded client would wait until the repair.
    const network = { plan: 'network' as const, orderers: 3, apartMs: 0, recoveryMsMax: 60_000 };
    const result = await runKills({ ...load, ...network }, () => {});
    expect(result.faults).toEqual([]);
    expect(result.recoveries[0]).toMatchObject({ fault: 'cut a follower from the leader' });
    expect(new Set(result.digests.values()).size).toBe(1);
  });
});

const keys = generateKeyPairSync('ed25519');

/**
 * A valid history of six submissions: three are acknowledged, two have an unknown outcome (one of
 * which is committed), and one is rejected.
 */
function soundEvidence(): Evidence & { readonly chains: Map<string, Buffer[]> } {
  const chain = sampleChain(
    keys,
    [
      ['a', 'b'],
      ['c', 'u'],
    ].map((ids) => ids.map(transactionOf)),
  );
  const { transactions } = readChain(chain);
  const history = new History();
  const record = (id: string, outcome: Outcome) => history.end(history.begin(id), outcome);
  for (const id of ['a', 'b', 'c']) {
    record(id, { kind: 'acknowledged', place: transactions.get(id)! });
  }
  record('u', { kind: 'unknown' });
  record('never', { kind: 'unknown' });
  record('r', { kind: 'refused', code: 'NOT_LEADER' });
  const chains = new Map([
    ['orderer1', chain],
    ['orderer2', [...chain]],
  ]);
  return { history, chains, served: [], leaders: [{ orderer: 'orderer1', term: 2 }] };
}

const transactionOf = (id: string) => ({ id, payload: payloadOf(id) });

const checksOf = (evidence: Evidence) => check(evidence).map((fault) => fault.check);

describe('The checker', () => {
  test('accepts a valid history', () => {
    expect(check(soundEvidence())).toEqual([]);
  });

  test('detects a lost acknowledged transaction', () => {
    const evidence = soundEvidence();
    for (const [name, chain] of evidence.chains) evidence.chains.set(name, chain.slice(0, -1));
    expect(checksOf(evidence)).toEqual(['C1']);
  });

  test('detects a transaction that is not at the position in its receipt', () => {
    const evidence = soundEvidence();
    const attempt = evidence.history.attempts.get('a')!;
    attempt.outcome = { kind: 'acknowledged', place: { block: 1, index: 1, blockHash: '' } };
    expect(checksOf(evidence)).toEqual(['C1']);
  });

  test('detects a receipt with a wrong hash', () => {
    const evidence = soundEvidence();
    const attempt = evidence.history.attempts.get('a')!;
    attempt.outcome = { kind: 'acknowledged', place: { block: 1, index: 0, blockHash: '00' } };
    expect(checksOf(evidence)).toEqual(['C5']);
  });

  test('detects a rejected transaction in the chain', () => {
    const evidence = soundEvidence();
    evidence.history.attempts.get('u')!.outcome = { kind: 'refused', code: 'NOT_LEADER' };
    expect(checksOf(evidence)).toEqual(['C2']);
  });

  test('detects a transaction that was never submitted', () => {
    const evidence = soundEvidence();
    evidence.history.attempts.delete('u');
    expect(checksOf(evidence)).toEqual(['C2']);
  });

  test('detects a duplicate transaction', () => {
    const chain = sampleChain(
      keys,
      [['a'], ['a']].map((ids) => ids.map(transactionOf)),
    );
    const history = new History();
    history.end(history.begin('a'), { kind: 'unknown' });
    const evidence = { history, chains: new Map([['orderer1', chain]]), served: [], leaders: [] };
    expect(checksOf(evidence)).toEqual(['C2']);
  });

  test('detects a submission that never got a reply', () => {
    const evidence = soundEvidence();
    evidence.history.attempts.get('never')!.outcome = { kind: 'open' };
    expect(checksOf(evidence)).toEqual(['C1']);
  });

  test('detects chains that differ in content or length', () => {
    const evidence = soundEvidence();
    const other = [...evidence.chains.get('orderer2')!];
    other[2] = Buffer.from(other[2]!);
    other[2]![200]! ^= 1;
    evidence.chains.set('orderer2', other);
    evidence.chains.set('orderer3', other.slice(0, 2));
    expect(checksOf(evidence)).toEqual(['C3', 'C3']);
  });

  test('detects a served block that is not in the chain', () => {
    const served = [{ by: 'orderer2', number: 1, hash: 'ff' }];
    expect(checksOf({ ...soundEvidence(), served })).toEqual(['C3']);
  });

  test.each([
    ['header', 120],
    ['signature', 150],
    ['body', 230],
  ])('detects a flipped bit in the %s', (_, offset) => {
    const evidence = soundEvidence();
    const [, second] = evidence.chains.get('orderer1')!;
    second![offset]! ^= 1;
    expect(checksOf(evidence)[0]).toBe('C4');
  });

  test('detects an order that contradicts real time', () => {
    const evidence = soundEvidence();
    const [earlier, later] = ['c', 'a'].map((id) => evidence.history.attempts.get(id)!);
    Object.assign(earlier!, { submittedMs: 1, endedMs: 2 });
    Object.assign(later!, { submittedMs: 3, endedMs: 4 });
    expect(checksOf(evidence)).toContain('C6');
  });

  test('detects a stalled client, and a consumer that skips, repeats or fails', () => {
    const evidence = soundEvidence();
    const { hashes } = readChain(evidence.chains.get('orderer1')!);
    const followed = hashes.map((hash, number) => ({ by: 'the consumer', number, hash }));
    const recoveries = [{ fault: 'cut', ms: 10 }];
    const sound = { recoveries, recoveryMsMax: 10, followed, followError: null };
    const checksWith = (changes: Partial<NetworkEvidence>) =>
      checksOf({ ...evidence, network: { ...sound, ...changes } });
    expect(checksWith({})).toEqual([]);
    expect(checksWith({ recoveryMsMax: 9 })).toEqual(['C11']);
    expect(checksWith({ followed: followed.toSpliced(1, 1) })).toEqual(['C12']);
    expect(checksWith({ followed: followed.slice(0, -1) })).toEqual(['C12']);
    expect(checksWith({ followed: [...followed, followed.at(-1)!] })).toEqual(['C12']);
    expect(checksWith({ followError: new Error('NO_ANSWER') })).toEqual(['C12']);
  });

  test('detects two leaders in one term', () => {
    const leaders = [
      { orderer: 'orderer1', term: 2 },
      { orderer: 'orderer2', term: 2 },
    ];
    expect(checksOf({ ...soundEvidence(), leaders })).toEqual(['C8']);
  });
});
