/** The states of a cluster in which operators run commands. */
import { type Deployment, keys, type Layout } from './deployment.ts';
import { COMMAND } from './virtual-host.ts';

export interface State {
  /** Set if only this layout can be in the state. */
  readonly layout?: Layout;
  /** Runs before the latest changes of `trade`, so that an orderer can miss them. */
  readonly before?: (it: Deployment) => unknown;
  readonly after?: (it: Deployment) => unknown;
}

const table = {
  healthy: {},
  'a stale member answers first': {
    before({ host, names: { third } }) {
      host.respondsFirst = third;
      host.delayMs = (...ends) => (ends.includes(third) && !ends.includes(COMMAND) ? null : 1);
    },
  },
  'a former member has returned': {
    async before(it) {
      await it.must('member add {spare} -c trade');
      it.host.kill(it.names.spare);
      await it.must('member remove {spare} -c trade');
    },
    after(it) {
      it.host.respondsFirst = it.names.spare;
      it.startOrderer(it.names.spare);
    },
  },
  'a minority is down': { before: ({ host, names }) => host.kill(names.third) },
  'a majority is down': { after: ({ host, names }) => host.kill(names.second, names.third) },
  'everyone is slow': {
    after({ host }) {
      // A command's round trip exceeds the timeout of its first attempts.
      host.delayMs = (...ends) => (ends.includes(COMMAND) ? 1_100 : 100);
    },
  },
  'a namesake ledger exists': {
    layout: 'organizations',
    async after(it) {
      const { host, names } = it;
      host.delayMs = (from, to) => (from === COMMAND && to !== names.outsider ? null : 1);
      it.write('trade.yaml', 'channel: trade\nmembers: [{outsider}]');
      await it.must('channel create -f @trade.yaml', 'initech');
      host.delayMs = () => 1;
    },
  },
  'a newcomer has not joined': {
    layout: 'organizations',
    before: (it) => it.must('member add {outsider} -c trade'),
  },
} satisfies Record<string, State>;

export type StateName = keyof typeof table;
export const states: Readonly<Record<StateName, State>> = table;

/**
 * Also changes the settings, so that to an orderer that missed the change, each command of the matrix
 * seems to be unnecessary or invalid. `prepare` runs while the channel still has a leader.
 */
export async function enterState(
  it: Deployment,
  name: StateName,
  prepare?: (it: Deployment) => unknown,
): Promise<void> {
  await states[name].before?.(it);
  const { out } = await it.run('channel config show -c trade');
  it.write(
    'latest.yaml',
    out
      .replaceAll(keys.formerKey, keys.currentKey)
      .replace('maxTransactions: 77', 'maxTransactions: 50'),
  );
  await it.must('channel config apply -f @latest.yaml --yes');
  await prepare?.(it);
  await states[name].after?.(it);
  it.wait(4_000);
}
