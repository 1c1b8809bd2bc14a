/** Finds local orderers that only appear to be catching up, because they sign with the wrong key. */
import type { ChannelStatus, ClusterStatus, Problem, ProblemCode } from '@cairn/client';
import { describeProblem, withProblems } from '@cairn/client/internal';
import { type Connection, publicKeyOf } from '@cairn/cluster';
import { querySettings } from './membership.ts';
import { examineOrdererFiles } from './orderer.ts';

/** The next step for these problems is to wait, which never helps such an orderer. */
const symptoms: readonly ProblemCode[] = ['DATA_LOST', 'NO_VOTE', 'MEMBER_LAGS', 'MEMBER_APART'];

export async function explainWrongKeys(
  status: ClusterStatus,
  connection: Connection,
): Promise<ClusterStatus> {
  const { cluster, clusterDir } = connection;
  const affected = status.channels.filter(({ leader, verdict }) => leader && verdict !== 'healthy');
  if (cluster === null || affected.length === 0) return status;
  const keys = new Map<string, string>();
  for (const { name } of cluster.orderers) {
    if (!affected.some((channel) => isSuspect(name, channel))) continue;
    const { config } = examineOrdererFiles(clusterDir.ordererFile(name), {});
    if (config) keys.set(name, publicKeyOf(config.keys.signingSeedFile));
  }
  const suspected = affected.filter((each) =>
    [...keys.keys()].some((name) => isSuspect(name, each)),
  );
  const found = await querySettings(
    connection,
    suspected.map(({ channel }) => channel),
  );
  const channels = status.channels.map((each) => {
    const settings = found.find(({ config }) => config.channel === each.channel);
    return settings?.confirmed ? withWrongKeys(each, settings.config.members, keys) : each;
  });
  return { ...status, channels };
}

const isSymptom = (name: string, { code, members }: Problem): boolean =>
  symptoms.includes(code) && members.includes(name);

const isSuspect = (name: string, { problems }: ChannelStatus): boolean =>
  problems.some((problem) => isSymptom(name, problem));

/** Replaces the symptoms of each member whose local key differs from the channel's. */
export function withWrongKeys(
  status: ChannelStatus,
  members: readonly { readonly name: string; readonly key: string }[],
  localKeys: ReadonlyMap<string, string>,
): ChannelStatus {
  const wrong = members.filter(({ name, key }) => (localKeys.get(name) ?? key) !== key);
  const causes = wrong.map(({ name }) => {
    const message = `${name} has a different signing key than ${status.channel} lists for it, so it can never catch up.`;
    const problem = describeProblem('WRONG_KEY', message, [name]);
    const command = `member replace ${name} NEW -c ${status.channel}`;
    return { ...problem, nextStep: problem.nextStep.replace('member replace', command) };
  });
  const others = status.problems.filter((each) => !wrong.some(({ name }) => isSymptom(name, each)));
  return withProblems(status, [...causes, ...others]);
}
