import { expect, test } from 'vitest';
import { RetryBudget } from '../../src/flow-control/budget.ts';
import { VirtualTime } from '../support/virtual-time.ts';

test('a backlog does not delay another channel, and drains once its retries succeed', async () => {
  const time = new VirtualTime();
  const budget = new RetryBudget(time);
  const sent: string[] = [];
  let isUp = false;
  const retry = (channel: string) =>
    budget.after(channel, 0, () => {
      sent.push(channel);
      if (isUp) time.after(1, () => budget.reward());
    });
  for (let count = 0; count < 400; count++) retry('busy');
  retry('quiet');
  await time.pass(10);
  expect([sent.length, sent.at(-1)]).toEqual([102, 'quiet']);
  isUp = true;
  await time.pass(50);
  expect([sent.length, time.timerCount]).toEqual([401, 0]);
});
