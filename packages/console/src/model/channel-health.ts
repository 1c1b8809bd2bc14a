/** Words and colors for the verdict that the gateway reports. The console rates nothing itself. */
import { problemTable, type Verdict, verdicts } from '@cairn/transport/health';
import { countText } from '../text/format.ts';
import type { ChannelStatus } from './api.ts';

export interface HealthLabel {
  readonly tone: 'good' | 'warning' | 'quiet' | 'bad';
  readonly text: string;
}

const labels: Readonly<Record<Verdict, HealthLabel>> = {
  healthy: { tone: 'good', text: 'Healthy' },
  degraded: { tone: 'warning', text: 'Degraded' },
  unknown: { tone: 'quiet', text: 'Unknown' },
  unavailable: { tone: 'bad', text: 'Unavailable' },
};

/** The gateway may have been upgraded since this page was loaded, and report a newer code. */
export const problemTitle = (code: keyof typeof problemTable): string =>
  problemTable[code]?.title ?? code;

export function describeHealth(
  status: Pick<ChannelStatus, 'verdict' | 'cause' | 'failuresTolerated' | 'up' | 'voters'>,
): HealthLabel {
  const { verdict, cause, failuresTolerated, up, voters } = status;
  const { tone, text } = labels[verdict];
  const parts = [cause === null ? text : `${text}: ${problemTitle(cause)}`];
  if (verdict !== 'unknown') parts.push(`${up} of ${voters} up`);
  if (verdict !== 'unavailable' && failuresTolerated !== null) {
    parts.push(
      failuresTolerated === 0
        ? 'no spare'
        : `can tolerate ${countText(failuresTolerated, 'failure')}`,
    );
  }
  return { tone, text: parts.join(' · ') };
}

/** Whether the channel has a quorum that one more failure would cost it. */
export function needsEveryVoter(
  status: Partial<Pick<ChannelStatus, 'verdict' | 'cause' | 'failuresTolerated'>>,
): boolean {
  const { verdict, cause, failuresTolerated } = status;
  return failuresTolerated === 0 && (verdict !== 'unavailable' || cause === 'FROZEN');
}

export const worstFirst = (one: Verdict, other: Verdict): number =>
  verdicts.indexOf(other) - verdicts.indexOf(one);

export function summarizeVerdicts(found: readonly Verdict[]): HealthLabel {
  const distinct = [...new Set(found)].sort(worstFirst);
  const [worst = 'unknown'] = distinct;
  const counts = distinct.map(
    (verdict) => `${found.filter((each) => each === verdict).length} ${verdict}`,
  );
  const text = worst === 'healthy' ? 'All channels are healthy' : counts.join(', ');
  return { tone: labels[worst].tone, text };
}
