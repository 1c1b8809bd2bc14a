/** Short health summaries for channels. */

import { countText } from '../text/text.ts';
import type { ChannelStatus } from './api.ts';

export type Tone = 'good' | 'warning' | 'bad';

export interface ChannelHealth {
  readonly tone: Tone;
  readonly text: string;
}

type Code = ChannelStatus['problems'][number]['code'] | 'FROZEN';

/** A problem is `bad` if it stops ordering or indicates diverging data. */
const tones: Partial<Record<Code, Exclude<Tone, 'good'>>> = {
  NO_ANSWER: 'bad',
  NO_LEADER: 'bad',
  NO_QUORUM: 'bad',
  MAJORITY_LOST: 'bad',
  NOT_FOUNDED: 'bad',
  CHANNEL_FORKED: 'bad',
  CHANNEL_ID_DIFFERS: 'bad',
  CHANNEL_STOPPED: 'bad',
  CHANNEL_REMOVED: 'warning',
  CLOCK_OFF: 'warning',
  DATA_DAMAGED: 'warning',
  DATA_LOST: 'warning',
  DATA_UNVERIFIED: 'warning',
  DISK_FULL: 'warning',
  EXCHANGE_UNPROVED: 'warning',
  FROZEN: 'warning',
  MEMBER_APART: 'warning',
  MEMBER_DOWN: 'warning',
  MEMBER_LAGS: 'warning',
  MEMBER_LEAVING: 'warning',
  NO_CONSENT: 'warning',
  NO_SPARE: 'warning',
  NO_VOTE: 'warning',
  NOT_CERTIFIED: 'warning',
  OLD_BLOCKS_STAY: 'warning',
  RELEASES_APART: 'warning',
  ROUTE_DOWN: 'warning',
  RUNS_TWICE: 'warning',
  TIME_AHEAD: 'warning',
};

const problemTexts: Readonly<Record<string, string>> = {
  NO_ANSWER: 'no orderer responding',
  NO_QUORUM: 'no majority',
  NO_SPARE: 'cannot tolerate another failure',
  NOT_FOUNDED: 'no data',
};

const problemText = (code: string): string =>
  problemTexts[code] ?? code.toLowerCase().replaceAll('_', ' ');

export function channelHealth(
  status: Pick<ChannelStatus, 'voters' | 'up' | 'frozen'> & { problems: readonly { code: Code }[] },
): ChannelHealth {
  const { voters, up, frozen } = status;
  const found = status.problems.map(({ code }): Code => code);
  const codes: readonly Code[] = frozen ? [...found, 'FROZEN'] : found;
  // "3 of 5 up" already shows that a member is down.
  const said = new Set(codes.filter((code) => code !== 'MEMBER_DOWN').map(problemText));
  const isBad = codes.some((code) => tones[code] === 'bad');
  return {
    tone: isBad ? 'bad' : codes.length > 0 ? 'warning' : 'good',
    text: [`${up} of ${voters} up`, ...said].join(', '),
  };
}

const toneOrder: readonly Tone[] = ['bad', 'warning', 'good'];

/** Sorts channels with problems first. */
export const byTone = (one: ChannelHealth, other: ChannelHealth): number =>
  toneOrder.indexOf(one.tone) - toneOrder.indexOf(other.tone);

export function summaryOf(healths: readonly ChannelHealth[]): ChannelHealth {
  const count = (tone: Tone): number => healths.filter((health) => health.tone === tone).length;
  const [bad, warning] = [count('bad'), count('warning')];
  if (bad + warning === 0) return { tone: 'good', text: 'All channels are healthy' };
  const warned = `${countText(warning, 'channel')} with a problem`;
  if (bad === 0) return { tone: 'warning', text: warned };
  const severely = `${countText(bad, 'channel')} with a severe problem`;
  return { tone: 'bad', text: warning === 0 ? severely : `${severely}, ${warned}` };
}
