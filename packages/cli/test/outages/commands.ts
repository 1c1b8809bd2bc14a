/** Every mode of the CLI has a row here, or a reason why the state of a channel cannot affect it. */
import { existsSync, readFileSync } from 'node:fs';
import { operatorsOf, publicKeyOf } from '@cairn/cluster';
import type { Deployment, Layout } from './deployment.ts';
import type { StateName } from './states.ts';

export interface Row {
  readonly line: string;
  readonly layout?: Layout;
  readonly environment?: Record<string, string>;
  readonly prepare?: (it: Deployment) => unknown;
  /** Inspects orderers and files to find out whether the command had its effect. */
  readonly isDone: (it: Deployment, output: string) => boolean | undefined;
  /** The states in which the command may fail. It must succeed in all others. */
  readonly mayFail?: readonly StateName[];
  /** Set if the first orderer is killed just before the command. */
  readonly startsFirst?: true;
  /** Set if the command must change nothing while the channel has a leader. */
  readonly rejectsLiveChannel?: true;
  /** Set if the purpose of the command is to delete `trade`. */
  readonly deletesLedger?: true;
}

const NO_LEADER = ['a majority is down'] as const;
const NO_SPARE = ['a minority is down', 'a stale member answers first'] as const;
const NEWCOMER = 'a newcomer has not joined';
const NAMESAKE = 'a namesake ledger exists';

const lists = (it: Deployment, values: readonly string[] | undefined, value: string) =>
  values?.includes(it.expand(value)) === true;
const votes = (it: Deployment, name: string) => lists(it, it.voters, name);
const first = (it: Deployment) => it.host.orderer(it.names.first);
const stores = (it: Deployment, name: string) =>
  it.storedHeights([it.expand(name)]).has(it.channelId);
const hasRemovedThird = (it: Deployment, output: string) =>
  it.config.members.every(({ name }) => name !== it.names.third) &&
  (!votes(it, '{third}') || /still votes|keeps its vote/.test(output));
const hasLimit = (it: Deployment) => it.config.batch.maxTransactions === 77;

function hasNewKey(it: Deployment, name: string): boolean {
  const key = publicKeyOf(it.directory().signingSeed(name));
  const genesis = readFileSync(it.directory().genesis('trade'), 'latin1');
  return !genesis.includes(key) && it.config.nodes.some((node) => node.votes && node.key === key);
}

/** A command that needs nothing but a leader. */
const change = (line: string, isDone: Row['isDone'], rest: Partial<Row> = {}): Row => ({
  line,
  isDone,
  mayFail: NO_LEADER,
  ...rest,
});

const submit = (words: string, input = ''): Row => ({
  line: `submit -c trade --author {seed} ${words}`,
  prepare: (it) => it.write('input', input),
  isDone(it) {
    it.wait(500);
    const { visible } = it.copies[0]!;
    return Buffer.from(visible.bytesOf(visible.height - 1)).includes('payment');
  },
  mayFail: [...NO_LEADER, NAMESAKE],
});

function memberRows(
  action: string,
  names: string,
  isDone: Row['isDone'],
  mayFail: readonly StateName[],
) {
  const line = `member ${action} ${names}`;
  return {
    [`member ${action}`]: { line: `${line} -c trade`, isDone, mayFail },
    [`member ${action} --all`]: { line: `${line} --all`, isDone, mayFail },
  };
}

const saveChange = (it: Deployment) =>
  it.must('channel config set batch.maxTransactions=77 -c trade --out @change.yaml');
const hasLeader = (it: Deployment) => it.leader !== undefined;
/** The orderers that were running before a restart. */
const started = new WeakSet<object>();
const rotation = { mayFail: [...NO_LEADER, ...NO_SPARE, NEWCOMER, NAMESAKE] } as const;

export const rows: Readonly<Record<string, Row>> = {
  up: {
    line: 'up --detach',
    startsFirst: true,
    isDone: (it) => first(it) !== undefined && it.leader !== undefined,
  },
  down: { line: 'down', isDone: (it) => first(it) === undefined },
  'submit <payload>': submit('payment'),
  'submit --key': submit('--key seat --after 0 {"eventId":"payment"}'),
  'submit --lines': submit('--lines @input --id-prefix line', 'payment\n'),
  'submit --atomic': submit('--atomic @input', '{"transactions":[{"id":"one","text":"payment"}]}'),
  'orderer add': {
    line: 'orderer add acme-9',
    isDone: (it) => it.host.orderer('acme-9') !== undefined,
  },
  'orderer remove': change(
    'orderer remove {spare}',
    (it) => !existsSync(it.directory().signingSeed(it.names.spare)),
  ),
  'orderer rotate-key <name>': {
    ...rotation,
    line: 'orderer rotate-key {first}',
    isDone: (it) => hasNewKey(it, it.names.first),
  },
  'orderer rotate-key --all': {
    ...rotation,
    line: 'orderer rotate-key {first} --all',
    isDone: (it) => it.voters.length === 3 && it.voters.every((name) => hasNewKey(it, name)),
  },
  'orderer start': {
    line: 'orderer start {first}',
    startsFirst: true,
    isDone: (it) => first(it)?.isOpen,
  },
  'orderer stop': {
    line: 'orderer stop {first}',
    isDone: (it) => first(it) === undefined,
    mayFail: NO_SPARE,
  },
  'orderer restart': {
    line: 'orderer restart {first}',
    prepare: (it) => started.add(first(it)!),
    isDone: (it) => first(it) && !started.has(first(it)!),
    mayFail: NO_SPARE,
  },
  'orderer kill': { line: 'orderer kill {first}', isDone: (it) => first(it) === undefined },
  'orderer drain': {
    line: 'orderer drain {first}',
    isDone: (it) => first(it)?.channel('trade')?.isDrained && it.leader !== it.names.first,
  },
  'orderer undrain': {
    line: 'orderer undrain {first}',
    prepare: (it) => it.must('orderer drain {first}'),
    isDone: (it) => !first(it)!.channel('trade')!.isDrained,
  },
  'orderer backup': {
    line: 'orderer backup {first}',
    isDone: (it) => it.host.backups.length === 1,
  },
  'channel create': {
    line: 'channel create -f @books.yaml --members {first},{spare}',
    prepare: (it) => it.write('books.yaml', 'channel: books'),
    isDone: (it) => first(it)!.channel('books') !== undefined,
  },
  'channel join': change('channel join -f @trade.genesis --yes', (it) => stores(it, '{spare}'), {
    layout: 'organizations',
    prepare: async (it) => {
      await it.must('member add {spare} -c trade --learner --sign-with {seed} --detach', 'globex');
    },
  }),
  'channel withdraw': {
    line: 'channel withdraw -c trade --yes',
    layout: 'organizations',
    isDone: (it) => first(it)!.channel('trade') === undefined && stores(it, '{first}'),
  },
  'channel freeze': change('channel freeze -c trade', (it) => it.config.frozen),
  'channel unfreeze': change('channel unfreeze -c trade', (it) => !it.config.frozen, {
    prepare: (it) => it.must('channel freeze -c trade'),
  }),
  'channel remove': {
    line: 'channel remove -c trade --yes',
    isDone: (it) => !stores(it, '{first}') && it.copies.every(({ config }) => config.removed),
    mayFail: [...NO_LEADER, ...NO_SPARE],
    deletesLedger: true,
  },
  'channel config set': change('channel config set batch.maxTransactions=77 -c trade', hasLimit),
  'channel config edit': change('channel config edit -c trade', hasLimit, {
    environment: { PATH: process.env.PATH!, EDITOR: 'sed -i.old /maxTransactions/s/50/77/' },
  }),
  'channel config sign': {
    line: 'channel config sign -f @change.yaml',
    prepare: async (it) =>
      it.write(
        'change.yaml',
        (await it.run('channel config show -c trade')).out.replace('frozen: false', 'frozen: true'),
      ),
    isDone: (it) => readFileSync(it.path('change.yaml'), 'utf8').includes('signature:'),
  },
  'channel config apply': change('channel config apply -f @change.yaml', hasLimit, {
    prepare: saveChange,
  }),
  ...memberRows('add', '{spare}', (it) => votes(it, '{spare}'), NO_LEADER),
  ...memberRows('remove', '{third}', hasRemovedThird, NO_LEADER),
  ...memberRows(
    'replace',
    '{third} {spare}',
    (it, output) => votes(it, '{spare}') && hasRemovedThird(it, output),
    NO_LEADER,
  ),
  'member transfer-leader': change(
    'member transfer-leader {second} -c trade',
    (it) => it.leader === it.names.second,
  ),
  'member leave': change('member leave {spare} -c trade', (it) => !stores(it, '{spare}'), {
    prepare: async (it) => {
      if (stores(it, '{spare}')) return;
      await it.must('member add {spare} -c trade --learner');
      await it.must('member remove {spare} -c trade');
    },
  }),
  'admin add': change('admin add {formerKey} -c trade', (it) =>
    lists(it, it.config.policies.admins?.keys, '{formerKey}'),
  ),
  'admin remove': change(
    'admin remove {currentKey} -c trade',
    (it) => !lists(it, it.config.policies.admins?.keys, '{currentKey}'),
  ),
  'writer add': change('writer add {formerKey} -c trade', (it) =>
    lists(it, it.config.policies.writers?.keys, '{formerKey}'),
  ),
  'writer remove': change(
    'writer remove {currentKey} -c trade',
    (it) => !lists(it, it.config.policies.writers?.keys, '{currentKey}'),
  ),
  'recover --channel': {
    line: 'recover -c trade --yes --force',
    isDone: hasLeader,
    rejectsLiveChannel: true,
  },
  'recover --all': {
    line: 'recover --all --yes --force',
    isDone: hasLeader,
    rejectsLiveChannel: true,
  },
  'organization remove': {
    line: 'organization remove initech --yes',
    layout: 'organizations',
    isDone: (it) => !existsSync(it.directory().organization('initech')),
  },
  'organization replace-key': {
    line: 'organization replace-key --yes',
    layout: 'organizations',
    isDone(it) {
      const key = publicKeyOf(it.directory().signingSeed('admin'));
      return (
        !lists(it, it.config.policies.admins?.keys, key) &&
        operatorsOf(it.directory(), it.names.first).includes(key)
      );
    },
  },
};

/** Maps a reason to the modes that need no row. A command's name stands for all of its modes. */
export const exemptions: Readonly<Record<string, readonly string[]>> = {
  'It changes nothing.': [
    ...['logs', 'fetch', 'history', 'follow', 'prove', 'verify', 'status', 'doctor', 'config'],
    ...['explain', 'cheat', 'version', 'channel list', 'channel info', 'channel info --state'],
    ...['channel info --policy', 'channel config', 'channel config diff', 'admin list'],
    ...['writer list', 'organization list'],
  ],
  'It changes only local files, and asks no orderer.': [
    ...['init', 'user', 'orderer restore', 'orderer downgrade', 'orderer rotate-key --config'],
    ...['orderer accept-log-loss', 'organization export', 'organization add'],
  ],
  'It needs machines, and test/deploy has its outages.': [
    'deploy',
    'orderer add --machine',
    'orderer replace',
  ],
  'It is a service, and has its own tests for outages.': [
    'orderer --config',
    'gateway',
    'postgres',
    'archive',
    'witness',
    'fabric serve',
  ],
  'It only combines "up" and "submit".': ['tour', 'bench'],
  'It needs a Fabric network.': ['fabric copy', 'fabric upgrade'],
};
