import { utf8 } from '@cairn/ledger';
import { realClock } from '@cairn/platform';
import { createMemoryBroker } from '@cairn/test/support/memory';
import { type InfoReply, subjectsOf } from '@cairn/transport';
import { expect, test } from 'vitest';
import { channelStatus } from '../../src/administer/status/channel-status.ts';
import { surveyChannel, surveyCluster } from '../../src/administer/survey.ts';

const subjects = subjectsOf('cairn');
const members = ['orderer1', 'orderer2', 'orderer3'].map((name, at) => ({ id: at + 1, name }));

const info: InfoReply = {
  status: 200,
  channel: 'mychannel',
  channelId: 'ab'.repeat(32),
  height: 10,
  term: 3,
  newestHash: 'cd',
  newestTimestampMs: Date.now(),
  timeAheadMs: 0,
  configNumber: 0,
  leader: 'orderer3',
  state: 'follower',
  settledBy: 'ab',
  frozen: false,
  removed: false,
  members: members.map((each) => ({ ...each, role: 'voter', active: true, height: 10 })),
  voters: members,
  node: 0,
  problem: null,
};

test('a stray second process of an orderer is reported, and not mistaken for the real one', async () => {
  const broker = createMemoryBroker();
  const run = (orderer: string, changes: Partial<InfoReply>): void => {
    const bus = broker.connect({ name: orderer });
    const about = { version: '0.1.0', description: '' };
    const reply = utf8(JSON.stringify({ ...info, ...changes }));
    const subject = subjects.infoFrom('mychannel', orderer);
    bus.serve({ ...about, metadata: { orderer }, endpoints: [] });
    bus.serve({
      ...about,
      metadata: { orderer, channel: 'mychannel' },
      endpoints: [{ name: 'info', subject, handle: (request) => request.respond(reply) }],
    });
  };
  const problem = { code: 'DATA_OLDER_THAN_ACKNOWLEDGED', message: 'An older copy.' };
  run('orderer3', { node: 3, state: 'stopped', leader: null, height: 4, problem });
  run('orderer3', { node: 3, state: 'leader' });
  for (const node of [1, 2]) run(`orderer${node}`, { node });
  const ports = { bus: broker.connect({ name: 'client' }), clock: realClock, subjects };
  const known = { channels: [], orderers: [] };
  const { channels } = await surveyCluster({ ...ports, timeoutMs: 1_000 }, [], known);
  expect(channels).toMatchObject([
    { leader: 'orderer3', up: 3, problems: [{ code: 'RUNS_TWICE' }] },
  ]);
});

test('a new member is counted even if the first orderer to reply does not know it', async () => {
  const broker = createMemoryBroker();
  const outdated = { node: 1, members: info.members.slice(0, 2), voters: members.slice(0, 2) };
  const replies: [string, Partial<InfoReply>][] = [
    [subjects.info('mychannel'), outdated],
    [subjects.infoFrom('mychannel', 'orderer1'), outdated],
    [subjects.infoFrom('mychannel', 'orderer2'), { node: 2, configNumber: 5 }],
    [subjects.infoFrom('mychannel', 'orderer3'), { node: 3, configNumber: 5, state: 'leader' }],
  ];
  const bus = broker.connect({ name: 'orderers' });
  for (const [subject, changes] of replies) {
    const payload = utf8(JSON.stringify({ ...info, ...changes }));
    bus.subscribe(subject, ({ reply }) => bus.publish(reply!, payload));
  }
  const ports = { bus: broker.connect({ name: 'client' }), clock: realClock, subjects };
  const responses = await surveyChannel({ ...ports, timeoutMs: 10_000 }, 'mychannel', []);
  expect(channelStatus(responses)).toMatchObject({ leader: 'orderer3', voters: 3, up: 3 });
});

test('the members are found even if the first orderer to be queried does not reply', async () => {
  const broker = createMemoryBroker();
  for (const { id, name } of members) {
    const reply = utf8(
      JSON.stringify({ ...info, node: id, state: id === 3 ? 'leader' : 'follower' }),
    );
    const subject = subjects.infoFrom('mychannel', name);
    broker.connect({ name }).serve({
      version: '0.1.0',
      description: '',
      metadata: { orderer: name, channel: 'mychannel' },
      endpoints: [{ name: 'info', subject, handle: (request) => request.respond(reply) }],
    });
  }
  const ports = { bus: broker.connect({ name: 'client' }), clock: realClock, subjects };
  const replies = await surveyChannel({ ...ports, timeoutMs: 10_000 }, 'mychannel', []);
  expect(channelStatus(replies)).toMatchObject({ leader: 'orderer3', voters: 3, up: 3 });
});
