import type { ChannelAnswers } from '@cairn/client/administration';
import { expect, onTestFinished, test, vi } from 'vitest';
import { waitForSafeStop } from '../../src/machines/quorum.ts';

const SURVEY_MS = 31_000;
const absent: ChannelAnswers[] = [{ channel: 'audit', answers: [] }];
const slow: ChannelAnswers[] = [{ channel: 'audit', answers: [], overdue: ['orderer1'] }];
const safe: ChannelAnswers[] = [];

/** Returns these results in turn, and then repeats the last. Each survey advances a virtual clock. */
async function waitWith(...results: ChannelAnswers[][]) {
  let surveys = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => surveys * SURVEY_MS);
  onTestFinished(() => clock.mockRestore());
  const progress: string[] = [];
  const observer = {
    onProgress: (line: string) => void progress.push(line),
    signal: new AbortController().signal,
  };
  const survey = async () => results[surveys++] ?? results.at(-1)!;
  const risk = await waitForSafeStop('orderer3', survey, observer);
  return { risk, surveys, progress };
}

test('a stop waits for a member that responds late', async () => {
  expect(await waitWith(slow, slow, safe)).toEqual({
    risk: null,
    surveys: 3,
    progress: ['orderer3: waiting for a response from orderer1'],
  });
});

test('a stop is refused if the member never responds', async () => {
  expect(await waitWith(slow)).toMatchObject({
    risk: expect.stringContaining('audit'),
    surveys: 3,
  });
});

test('a member that is not connected gets no extra time', async () => {
  expect(await waitWith(absent, safe)).toEqual({
    risk: expect.stringContaining('audit'),
    surveys: 1,
    progress: [],
  });
});
