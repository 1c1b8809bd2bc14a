import { expect, test } from 'vitest';
import { readAdvice } from './advice.ts';

test('a command is followed only if it has no condition and no placeholder', () => {
  const output = `Run "cairn orderer replace\n  orderer2". If a channel is lost, run "cairn recover --all".
    Run "cairn deploy --package FILE". If it is lost, continue as follows. Run "cairn user remove bob".`;
  expect(readAdvice(output).commands).toEqual([
    { machine: null, command: 'cairn orderer replace orderer2' },
  ]);
});

test('a command for systemd runs on the machine that was named last', () => {
  const output = 'ledger1 is fine. stranger runs NATS. Run "systemctl stop nats-server" there.';
  expect(readAdvice(output).commands).toEqual([
    { machine: 'stranger', command: 'systemctl stop nats-server' },
  ]);
});

test('offered flags and a request to repeat the command are reported', () => {
  const output = 'Start it, and repeat this command. To accept an outage, add --allow-downtime.';
  expect(readAdvice(output)).toEqual({
    commands: [],
    flags: ['--allow-downtime'],
    asksToRepeat: true,
  });
  expect(readAdvice('It failed.')).toEqual({ commands: [], flags: [], asksToRepeat: false });
});
