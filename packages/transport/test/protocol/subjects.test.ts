import { isName, RESERVED_NAMES } from '@cairn/ledger';
import { describe, expect, test } from 'vitest';
import { isSubjectPrefix, type Subjects, subjectsOf, userIn } from '../../src/index.ts';

const subjects: Subjects = subjectsOf();
const alice: Subjects = subjectsOf('cairn', 'alice');

describe('a subject', () => {
  test.each([
    [subjects.submit('mychannel'), 'cairn.mychannel.submit'],
    [subjects.submitTo('mychannel', 'orderer1'), 'cairn.mychannel.submit.orderer1'],
    [subjects.batch('mychannel'), 'cairn.mychannel.batch'],
    [subjects.fetch('mychannel'), 'cairn.mychannel.fetch'],
    [subjects.fetchFrom('mychannel', 'orderer1'), 'cairn.mychannel.fetch.orderer1'],
    [subjects.deliver('mychannel'), 'cairn.mychannel.deliver'],
    [subjects.transaction('mychannel'), 'cairn.mychannel.transaction'],
    [subjects.info('mychannel'), 'cairn.mychannel.info'],
    [subjects.infoFrom('mychannel', 'orderer1'), 'cairn.mychannel.info.orderer1'],
    [subjects.events('mychannel'), 'cairn.mychannel.events'],
    [subjects.raftFor('mychannel', 'orderer1'), 'cairn.mychannel.raft.orderer1.*'],
    [subjects.heartbeatFor('orderer1'), 'cairn.heartbeat.orderer1.*'],
    [subjects.admin('orderer1', 'status'), 'cairn.admin.orderer1.status'],
  ])('%s is as documented', (subject, documented) => {
    expect(subject).toBe(documented);
  });

  test.each([
    [alice.submit('mychannel'), 'cairn.mychannel.submit.any.alice'],
    [alice.submitTo('mychannel', 'orderer1'), 'cairn.mychannel.submit.orderer1.alice'],
    [alice.batch('mychannel'), 'cairn.mychannel.batch.any.alice'],
    [alice.batchTo('mychannel', 'orderer1'), 'cairn.mychannel.batch.orderer1.alice'],
    [alice.fetch('mychannel'), 'cairn.mychannel.fetch.any.alice'],
    [alice.fetchFrom('mychannel', 'orderer1'), 'cairn.mychannel.fetch.orderer1.alice'],
    [alice.deliver('mychannel'), 'cairn.mychannel.deliver.any.alice'],
    [alice.transaction('mychannel'), 'cairn.mychannel.transaction.any.alice'],
    [alice.info('mychannel'), 'cairn.mychannel.info.any.alice'],
    [alice.infoFrom('mychannel', 'orderer1'), 'cairn.mychannel.info.orderer1.alice'],
  ])('%s includes the user that sends it', (subject, documented) => {
    expect(subject).toBe(documented);
    expect(userIn(subject)).toBe('alice');
  });

  test('without a user token has no user', () => {
    expect(userIn(subjects.submit('mychannel'))).toBeNull();
    expect(userIn(subjects.submitTo('mychannel', 'orderer1'))).toBeNull();
  });

  test('starts with the given prefix', () => {
    expect(subjectsOf('test7').submit('mychannel')).toBe('test7.mychannel.submit');
  });

  test('between members includes the receiver and sender, and can be parsed', () => {
    const raft = { channel: 'mychannel', to: 'orderer1', from: 'orderer2' };
    expect(subjects.raft(raft)).toBe('cairn.mychannel.raft.orderer1.orderer2');
    expect(subjects.parseRaft(subjects.raft(raft))).toEqual(raft);
    const heartbeat = { to: 'orderer1', from: 'orderer2' };
    expect(subjects.heartbeat(heartbeat)).toBe('cairn.heartbeat.orderer1.orderer2');
    expect(subjects.parseHeartbeat(subjects.heartbeat(heartbeat))).toEqual(heartbeat);
  });

  test.each([
    '',
    'cairn',
    'cairn.mychannel.raft.orderer1',
    'cairn.mychannel.raft.orderer1.orderer2.more',
    'other.mychannel.raft.orderer1.orderer2',
    'cairn.mychannel.raft.orderer1.*',
    'cairn.mychannel.raft.orderer1.',
    'cairn.submit.raft.orderer1.orderer2',
    'cairn.mychannel.submit.orderer1.orderer2',
  ])('"%s" is not a Raft subject', (subject) => {
    expect(subjects.parseRaft(subject)).toBeNull();
    expect(subjects.parseHeartbeat(subject)).toBeNull();
  });
});

describe('a name', () => {
  test.each(['a', 'mychannel', 'orderer-3', `a${'b'.repeat(62)}`])('can be %s', (name) => {
    expect(isName(name)).toBe(true);
  });

  test.each(['', 'A', '1a', 'a.b', 'a b', 'a*', 'ä', `a${'b'.repeat(63)}`, ...RESERVED_NAMES])(
    'cannot be "%s"',
    (name) => {
      expect(isName(name)).toBe(false);
    },
  );

  test('that is used as a prefix must be a single token', () => {
    expect(isSubjectPrefix('cairn')).toBe(true);
    for (const prefix of ['', 'a.b', '*', 'a b']) expect(isSubjectPrefix(prefix)).toBe(false);
  });
});
