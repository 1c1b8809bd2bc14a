import { silentLogger } from '@cairn/orderer';
import { expect, test } from 'vitest';
import { NatsProblem } from '../src/nats-problem.ts';

test('each outage reason is logged once, and recovery only when both connections are back', () => {
  const lines: string[] = [];
  const add = (_: object, text: string) => void lines.push(text);
  const nats = new NatsProblem({ ...silentLogger, warn: add, info: add });
  const outage = () => {
    for (const connection of ['clients', 'members']) {
      for (const problem of ['lost', 'expired', 'expired']) nats.report(connection, problem);
    }
    expect(nats.sentence).toBe('expired');
    nats.report('members', null);
    expect(nats.sentence).toBe('expired');
    nats.report('clients', null);
    expect(nats.sentence).toBeNull();
  };
  outage();
  outage();
  const once = ['lost', 'expired', 'The connection to NATS is restored'];
  expect(lines).toEqual([...once, ...once]);
});

test('each error of the server is logged once a minute, however often it repeats', () => {
  const lines: string[] = [];
  const nats = new NatsProblem({ ...silentLogger, warn: (_, text) => void lines.push(text) });
  for (let nowMs = 0; nowMs < 135_000; nowMs += 100) {
    nats.reportError('refused', nowMs);
    if (nowMs === 30_000) nats.reportError('denied', nowMs);
  }
  expect(lines).toEqual(['refused', 'denied', 'refused', 'refused']);
});

test('a permission that 1,000 channels have lost is logged for only a few of them', () => {
  const lines: string[] = [];
  const nats = new NatsProblem({ ...silentLogger, warn: (_, text) => void lines.push(text) });
  for (let at = 0; at < 1_000; at++) nats.reportError(`denied ${at}`, at);
  nats.reportError('refused', 60_000);
  expect(lines.slice(9)).toEqual([
    'denied 9',
    'denied 10. Further NATS errors of this minute are omitted.',
    'refused',
  ]);
});
