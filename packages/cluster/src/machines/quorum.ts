/** Checks that every channel keeps ordering while one orderer is stopped. */
import { type ChannelAnswers, channelStatus } from '@cairn/client/administration';
import { isNeeded } from '@cairn/client/internal';
import { formatList, until } from '@cairn/toolkit';
import { cairnError } from '@cairn/transport';
import type { AsAdministrator } from '../connection.ts';
import { findQuorumRisk, isForeignStatus, surveyAllChannels } from '../lifecycle/survey.ts';
import type { MachineContext } from './services.ts';

/** The connection is opened for each step, because the NATS servers may start or restart in between. */
export interface DeployContext extends MachineContext {
  readonly asAdministrator: AsAdministrator;
}

/** Long enough for an election, and for a restarted peer to be heard again. */
const SETTLE_MS = 10_000;
const CHANNELS_NAMED_MAX = 5;

/** A channel without a leader may only be out of sight, so it does not count as safe. */
function describeRisk(surveys: readonly ChannelAnswers[], name: string): string | null {
  if (surveys.some((survey) => isNeeded(survey, name))) {
    const { reason, remedy } = findQuorumRisk(surveys, name)!;
    return `${reason} ${remedy}`;
  }
  const leaderless = surveys
    .filter((survey) => !survey.without?.includes(name) && channelStatus(survey).leader === null)
    .map(({ channel }) => channel);
  if (leaderless.length === 0) return null;
  return `${name} may be needed by ${formatList(leaderless, CHANNELS_NAMED_MAX)}, where no leader responds. Fix the problems that "cairn status" shows`;
}

/** Throws `QUORUM_AT_RISK`. `alternative` completes the advice. */
export async function requireQuorumWithout(
  name: string,
  alternative: string,
  { asAdministrator, clusterDir, observer: { signal } }: DeployContext,
): Promise<void> {
  let risk = null as string | null;
  await asAdministrator((connection) => {
    const isSafe = async () => {
      const all = await surveyAllChannels(connection);
      const own = all.filter((survey) => !isForeignStatus(clusterDir, channelStatus(survey)));
      risk = describeRisk(own, name);
      return risk === null || null;
    };
    return until(SETTLE_MS, isSafe, { everyMs: 500, signal });
  });
  if (risk !== null) throw cairnError('QUORUM_AT_RISK', { message: `${risk}${alternative}.` });
}
