import { describe, expect, test } from 'vitest';
import type { ChannelStatus } from '../../src/model/api.ts';
import { byTone, channelHealth, summaryOf } from '../../src/model/channel-health.ts';

type Code = ChannelStatus['problems'][number]['code'];

const healthOf = (up: number, ...codes: Code[]) =>
  channelHealth({ voters: 5, up, problems: codes.map((code) => ({ code, message: '' })) });

describe('the list of channels', () => {
  test.each([
    [healthOf(5), 'good', '5 of 5 up'],
    [healthOf(4, 'MEMBER_DOWN'), 'warning', '4 of 5 up'],
    [
      healthOf(3, 'NO_SPARE', 'MEMBER_DOWN'),
      'warning',
      '3 of 5 up, cannot tolerate another failure',
    ],
    [healthOf(2, 'NO_LEADER', 'NO_QUORUM'), 'bad', '2 of 5 up, no leader, no majority'],
    [healthOf(5, 'CHANNEL_FORKED'), 'bad', '5 of 5 up, channel forked'],
    [healthOf(5, 'CLOCK_OFF', 'CLOCK_OFF'), 'warning', '5 of 5 up, clock off'],
  ])("shows a channel's health: %j", (health, tone, text) => {
    expect(health).toEqual({ tone, text });
  });

  test('is green only if every channel is healthy, and lists unhealthy ones first', () => {
    const [well, weak, stopped] = [healthOf(5), healthOf(3, 'NO_SPARE'), healthOf(2, 'NO_QUORUM')];
    expect(summaryOf([well, well])).toEqual({ tone: 'good', text: 'All channels are healthy' });
    expect(summaryOf([well, weak])).toEqual({ tone: 'warning', text: '1 channel with a problem' });
    expect(summaryOf([weak, well, stopped, weak])).toEqual({
      tone: 'bad',
      text: '1 channel with a severe problem, 2 channels with a problem',
    });
    expect([well, weak, stopped].toSorted(byTone)).toEqual([stopped, weak, well]);
  });
});
