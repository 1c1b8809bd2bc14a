import { cairnError, type ErrorCode } from '@cairn/transport';
import { expect, test } from 'vitest';
import { CertifiedHeight } from '../../src/verify/certified-height.ts';
import { VirtualTime } from '../support/virtual-time.ts';

/**
 * Reads a new block every second, and returns the times, in seconds, at which the orderers were
 * queried for the certified height.
 */
async function secondsRequested(
  failures: readonly ErrorCode[],
  seconds: number,
): Promise<number[]> {
  const time = new VirtualTime();
  const survey: number[] = [];
  let second = 0;
  const height: CertifiedHeight = new CertifiedHeight(time, async () => {
    const code = failures[survey.length];
    survey.push(second);
    if (code !== undefined) throw cairnError(code);
    height.head = { height: 5, signedAtMs: time.wallMs(), configNumber: 0 };
  });
  for (; second < seconds; second++) {
    await height.heightFor(10);
    await height.heightFor(11);
    await time.pass(1_000);
  }
  return survey;
}

test('the certified height is requested once a second, even after a failure', async () => {
  expect(await secondsRequested(['NO_ANSWER'], 3)).toEqual([0, 1, 2]);
});

test('after PIN_NEEDED, polling pauses for 30 s or until a checkpoint is verified', async () => {
  expect(await secondsRequested(['PIN_NEEDED'], 33)).toEqual([0, 30, 31, 32]);
});
