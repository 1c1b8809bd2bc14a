/** Finds orderers that sign with the wrong key, and so can neither catch up nor recover a channel. */
import {
  askOrderer,
  type ChannelStatus,
  type ClusterStatus,
  type Problem,
  type ProblemCode,
} from '@cairn/client/administration';
import { describeProblem, hasReported, withProblems } from '@cairn/client/internal';
import {
  type AsAdministrator,
  CHANNELS_IN_FLIGHT,
  type Connection,
  mapConcurrently,
  publicKeyOf,
  readChannelState,
  readOwnCopy,
  type Work,
} from '@cairn/cluster';
import type { OrdererConfig } from '@cairn/daemon/config';
import type { ChannelConfig } from '@cairn/ledger';
import { CommandError, nullOnCairnError } from '@cairn/toolkit';
import { CairnError } from '@cairn/transport';
import { examineOrdererFiles } from './orderer.ts';

/** The ways to learn which key an orderer signs with. */
export interface KeySources {
  /** Runs `work` with the administrator's login, because clients may not ask for an orderer's key. */
  readonly asAdministrator?: AsAdministrator;
  /** The orderers whose seeds are on this machine. By default, those of the local cluster. */
  readonly configs?: readonly OrdererConfig[];
}

/** The next step for these problems is to wait, which never helps such an orderer. */
const symptoms: readonly ProblemCode[] = [
  'DATA_LOST',
  'NO_VOTE',
  'MEMBER_LAGS',
  'MEMBER_SLOW',
  'MEMBER_APART',
];

export async function explainWrongKeys(
  status: ClusterStatus,
  connection: Connection,
  sources: KeySources,
): Promise<ClusterStatus> {
  const suspects = new Map(
    status.channels.flatMap((each) =>
      suspectsIn(each).map((name) => [name, each.channel] as const),
    ),
  );
  if (suspects.size === 0) return status;
  const keys = await findKeys(suspects, connection, sources);
  const channels = await mapConcurrently(status.channels, CHANNELS_IN_FLIGHT, async (each) => {
    if (!suspectsIn(each).some((name) => keys.has(name))) return each;
    const config = await readNewestConfig(each, connection);
    return config === null ? each : withWrongKeys(each, config.members, keys);
  });
  return { ...status, channels };
}

/** Without a leader, a wrong key has no symptom, so every running member is checked. */
function suspectsIn({ leader, verdict, members, problems }: ChannelStatus): string[] {
  if (verdict === 'healthy') return [];
  return members
    .filter(({ state }) => state !== 'down')
    .map(({ name }) => name)
    .filter((name) => leader === null || problems.some((problem) => isSymptom(name, problem)));
}

/** Asks each suspect through one of its channels. Falls back on local seeds. */
async function findKeys(
  suspects: ReadonlyMap<string, string>,
  { cluster, clusterDir }: Connection,
  { asAdministrator, configs }: KeySources,
): Promise<Map<string, string>> {
  const keys = new Map<string, string>();
  const askAll: Work<void> = async (administration) => {
    const requests = [...suspects].map(async ([name, channel]) => {
      const reply = await askOrderer(name, channel, administration).catch(nullOnCairnError());
      if (reply !== null) keys.set(name, reply.key);
    });
    await Promise.all(requests);
  };
  // A diagnosis must also work with an unusable administrator's login.
  await asAdministrator?.(askAll).catch((error: unknown) => {
    if (!(error instanceof CairnError || error instanceof CommandError)) throw error;
  });
  const configOf = (name: string) => {
    if (configs !== undefined) return configs.find((config) => config.name === name);
    if (!cluster?.orderers.some((orderer) => orderer.name === name)) return undefined;
    return examineOrdererFiles(clusterDir.ordererFile(name), {}).config;
  };
  for (const name of suspects.keys()) {
    const config = keys.has(name) ? undefined : configOf(name);
    if (config) keys.set(name, publicKeyOf(config.keys.signingSeedFile));
  }
  return keys;
}

/** Returns the leader's configuration, or without a leader that of the longest copy. */
async function readNewestConfig(
  { channel, channelId, leader, members }: ChannelStatus,
  connection: Connection,
): Promise<ChannelConfig | null> {
  if (leader !== null) {
    const state = await readChannelState(channel, connection, { waitMs: 0 });
    return state.kind === 'confirmed' ? state.config : null;
  }
  // A forked copy has no lag, even if it has as many blocks as the channel.
  const longest = members.find((member) => hasReported(member) && member.lag === 0);
  if (longest === undefined) return null;
  const reading = readOwnCopy({ orderer: longest.name, channel, channelId }, connection);
  return (await reading.catch(nullOnCairnError()))?.config ?? null;
}

const isSymptom = (name: string, { code, members }: Problem): boolean =>
  symptoms.includes(code) && members.includes(name);

/** Reports each member whose own key differs from the channel's, in place of its symptoms. */
export function withWrongKeys(
  status: ChannelStatus,
  members: readonly { readonly name: string; readonly key: string }[],
  ownKeys: ReadonlyMap<string, string>,
): ChannelStatus {
  const wrong = members.filter(({ name, key }) => (ownKeys.get(name) ?? key) !== key);
  if (wrong.length === 0) return status;
  if (status.leader === null) {
    const causes = wrong.map(({ name, key }) => {
      const message = `${name} has a different signing key than the last known configuration of ${status.channel} lists for it, so it can neither vote nor recover the channel. It needs the seed of ${key}.`;
      const nextStep = 'Restore that seed, and restart the orderer.';
      return { ...describeProblem('WRONG_KEY', message, [name]), nextStep };
    });
    return withProblems(status, [...causes, ...status.problems]);
  }
  const causes = wrong.map(({ name }) => {
    const message = `${name} has a different signing key than ${status.channel} lists for it, so it can never catch up.`;
    const problem = describeProblem('WRONG_KEY', message, [name]);
    const command = `member replace ${name} NEW -c ${status.channel}`;
    return { ...problem, nextStep: problem.nextStep.replace('member replace', command) };
  });
  const others = status.problems.filter((each) => !wrong.some(({ name }) => isSymptom(name, each)));
  return withProblems(status, [...causes, ...others]);
}
