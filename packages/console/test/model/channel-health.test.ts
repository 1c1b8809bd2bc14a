import { expect, test } from 'vitest';
import {
  describeHealth,
  needsEveryVoter,
  summarizeVerdicts,
} from '../../src/model/channel-health.ts';

test.each([
  ['healthy', null, 1, 'good', 'Healthy · 3 of 3 up · can tolerate 1 failure'],
  ['degraded', 'DISK_FULL', 0, 'warning', 'Degraded: Disk full · 3 of 3 up · no spare'],
  ['unavailable', 'FROZEN', 0, 'bad', 'Unavailable: Frozen · 3 of 3 up'],
  ['unknown', 'NO_ANSWER', null, 'quiet', 'Unknown: No orderer responding'],
] as const)(
  'the verdict "%s" decides the color, however many voters are up',
  (verdict, cause, failuresTolerated, tone, text) => {
    expect(describeHealth({ verdict, cause, failuresTolerated, up: 3, voters: 3 })).toEqual({
      tone,
      text,
    });
  },
);

test.each([
  ['degraded', 'MEMBER_DOWN', 0, true],
  ['unavailable', 'FROZEN', 0, true],
  ['unavailable', 'FROZEN', 1, false],
  ['unavailable', 'NO_QUORUM', 0, false],
] as const)(
  'a channel that is %s (%s) with %i spares needs every running voter: %s',
  (verdict, cause, failuresTolerated, expected) => {
    expect(needsEveryVoter({ verdict, cause, failuresTolerated })).toBe(expected);
  },
);

test('the summary is green only if every channel is healthy, and starts with the worst verdict', () => {
  expect(summarizeVerdicts(['healthy'])).toEqual({
    tone: 'good',
    text: 'All channels are healthy',
  });
  expect(summarizeVerdicts(['healthy', 'unknown']).tone).toBe('quiet');
  expect(summarizeVerdicts(['degraded', 'healthy', 'unavailable', 'degraded'])).toEqual({
    tone: 'bad',
    text: '1 unavailable, 2 degraded, 1 healthy',
  });
});
