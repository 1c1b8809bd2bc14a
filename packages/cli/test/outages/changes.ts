/** The commands that change members or settings, to which the completion properties apply. */
import { fromHex } from '@cairn/ledger';
import { type Row, rows } from './commands.ts';
import type { Deployment } from './deployment.ts';

const CHANGING_MODES =
  /^(member|admin|writer|orderer rotate-key|channel (join|withdraw|freeze|unfreeze|remove|config (set|edit|apply)))/;

const spareNode = (it: Deployment) => it.config.nodes.find(({ name }) => name === it.names.spare);

/** With a single voter, only the command can confirm the leader's invitation to a new member. */
const leaveOneVoter = (it: Deployment) => it.must('member remove {second},{third} -c trade');

const replaceByFile: Row = {
  line: 'channel config apply -f @change.yaml',
  prepare: (it) => it.must('member replace {third} {spare} -c trade --out @change.yaml'),
  isDone: (it) => spareNode(it)?.votes && !it.voters.includes(it.names.third),
};

/** The rows of the matrix. */
export const changes = Object.entries(rows).filter(([mode]) => CHANGING_MODES.test(mode));

/** Further uses of the same commands, which take other paths. */
export const variants = Object.entries<Row>({
  'member add, with one voter': { ...rows['member add']!, prepare: leaveOneVoter },
  'member add, in an organization': { ...rows['member add']!, layout: 'organizations' },
  'member add --all, in an organization': { ...rows['member add --all']!, layout: 'organizations' },
  'member add --learner': {
    line: 'member add {spare} -c trade --learner',
    isDone: (it) => spareNode(it)?.votes === false,
  },
  'member add, to promote a learner': {
    ...rows['member add']!,
    prepare: (it) => it.must('member add {spare} -c trade --learner'),
  },
  'member add --learner, to demote a voter': {
    line: 'member add {third} -c trade --learner',
    isDone: (it) => it.config.nodes.length === 3 && !it.voters.includes(it.names.third),
  },
  'member add, after a withdrawal': {
    line: 'member add {first} -c trade',
    layout: 'organizations',
    prepare: (it) => it.must('channel withdraw -c trade --yes'),
    isDone: (it) => it.host.orderer(it.names.first)!.channel('trade') !== undefined,
  },
  'channel config apply, with new members': replaceByFile,
  'channel config apply, in an organization': { ...replaceByFile, layout: 'organizations' },
});

/** Returns everything about the running orderers that an administrator can change. */
export const describeOrderers = (it: Deployment) =>
  it.host.orderers.map((orderer) => ({
    name: orderer.name,
    copies: orderer.store
      .channels()
      .map((catalogEntry) => [catalogEntry, orderer.store.isWithdrawn(catalogEntry)]),
    prepared: [...orderer.store.prepared().keys()],
    open: orderer.channels.map(({ name, isDrained }) => [name, isDrained]),
    consent: orderer.consent.stateOf('trade'),
    isAnnounced: orderer.store.announcements.has(fromHex(it.channelId)),
  }));
