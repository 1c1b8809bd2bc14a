import type { ChannelStatus, MemberState, Problem } from '@cairn/client/administration';
import { describeProblem, withProblems } from '@cairn/client/internal';
import { clusterDirectoryAt } from '@cairn/cluster';
import { formatBytes } from '@cairn/toolkit';
import { describe, expect, test } from 'vitest';
import { checkOldBlocks } from '../../src/doctor/archives.ts';
import { checkChannel, checkClocks, checkDisks } from '../../src/doctor/cluster.ts';
import { collapseSimilar } from '../../src/doctor/finding.ts';
import { checkRoutes, checkServerInfo } from '../../src/doctor/nats.ts';
import { checkFreeSpace } from '../../src/doctor/orderer.ts';
import { examineNatsProgram, isVersionAtLeast } from '../../src/doctor/programs.ts';
import { withWrongKeys } from '../../src/doctor/wrong-keys.ts';

describe('a version', () => {
  test('is compared numerically, part by part', () => {
    expect(isVersionAtLeast('20.19.0', '20.19')).toBe(true);
    expect(isVersionAtLeast('22.1.0', '20.19')).toBe(true);
    expect(isVersionAtLeast('20.9.0', '20.19')).toBe(false);
    expect(isVersionAtLeast('2.10.1', '2.9.0')).toBe(true);
    expect(isVersionAtLeast('2.8.9', '2.9.0')).toBe(false);
    expect(isVersionAtLeast('2.11.0-beta.1', '2.9.0')).toBe(true);
  });
});

describe('findings about many channels', () => {
  const finding = (channel: string, message: string) => ({
    ...({ check: 'channel', subject: channel, state: 'problem', remedy: 'Start more.' } as const),
    message,
  });
  const channels = Array.from({ length: 100 }, (_, at) => `channel-${at}`);

  test('are merged into one line if only the channel and numbers differ', () => {
    const leaderless = channels.map((name, at) => finding(name, `${name} lacks ${at} blocks.`));
    const other = finding('audit', 'audit has forked.');
    const lines = collapseSimilar([...leaderless, other]);
    expect(lines).toMatchObject([
      { subject: 'channel-0', message: 'channel-0 lacks 0 blocks.' },
      { subject: 'audit', others: [] },
    ]);
    expect(lines[0]?.others).toEqual(channels.slice(1));
  });

  test('stay separate if there are few', () => {
    const few = channels.slice(0, 3).map((name) => finding(name, 'It has no leader.'));
    expect(collapseSimilar(few).map(({ subject }) => subject)).toEqual(channels.slice(0, 3));
  });
});

test('a NATS_SERVER_BIN that is not executable is a problem', () => {
  const found = examineNatsProgram(
    { NATS_SERVER_BIN: '/nowhere/nats-server' },
    clusterDirectoryAt('/nowhere'),
  );
  expect(found).toMatchObject({ check: 'nats-program', state: 'problem' });
  expect(found.message).toContain('/nowhere/nats-server');
});

describe('a NATS server', () => {
  const greeting = {
    version: '2.10.4',
    max_payload: 1_048_576,
    headers: true,
    tls_required: false,
  };
  const judged = (changes: object) => checkServerInfo('nats://a:4222', { ...greeting, ...changes });

  test('passes if it is recent and accepts whole blocks', () => {
    expect(judged({})).toMatchObject({
      state: 'ok',
      message: 'Version 2.10.4, messages up to 1.0 MiB.',
    });
  });

  test('is a problem if its max_payload is smaller than a block, and causes a warning if it is outdated', () => {
    expect(judged({ max_payload: 655_360 })).toMatchObject({ state: 'problem' });
    expect(judged({ max_payload: 65_536 }).message).toContain('up to 64.0 KiB');
    expect(judged({ headers: false })).toMatchObject({ state: 'problem' });
    expect(judged({ version: '2.8.1' })).toMatchObject({ state: 'warning' });
  });
});

describe('a NATS cluster', () => {
  const common = { version: '2.10.4', max_payload: 1_048_576, headers: true, cluster: 'cairn' };
  /** Servers are named a, b and c. Each string lists the servers in one greeting. */
  const judged = (routes: readonly (string | null)[], changes: object = {}) => {
    const greetings = routes.map((urls, at) => {
      const own = { server_id: 'abc'[at]!, ...(urls !== null && { connect_urls: [...urls] }) };
      return [own.server_id, { ...common, ...own, ...changes }] as const;
    });
    return checkRoutes(new Map(greetings)).map(({ subject, message }) => `${subject}: ${message}`);
  };

  test('passes with a full mesh, or if no server advertises addresses', () => {
    expect(judged(['abc', 'bca', 'cab'])).toEqual([]);
    expect(judged([null, null, null])).toEqual([]);
  });

  test('causes a warning at both ends of a missing route', () => {
    expect(judged(['ab', 'abc', 'bc'])).toEqual([
      expect.stringContaining('a: It has no route to c.'),
      expect.stringContaining('c: It has no route to a.'),
    ]);
  });

  test('causes a warning for a server that has never had a route', () => {
    expect(judged(['ab', 'ab', null])).toEqual([
      expect.stringContaining('c: It has no route to a, b, or sets no_advertise.'),
    ]);
  });

  test('causes a warning before version 2.9.16, unlike a single server', () => {
    const old = { version: '2.9.15' };
    expect(judged(['ab'], old)).toEqual([expect.stringContaining('a: Version 2.9.15 can keep')]);
    expect(judged([null, null], old)).toHaveLength(2);
    // An organization sees only its own server, which sets no_advertise.
    expect(judged([null], old)).toHaveLength(1);
    expect(judged([null], { ...old, cluster: undefined })).toEqual([]);
    expect(judged(['ab'], { version: '2.9.16' })).toEqual([]);
  });
});

describe('free disk space', () => {
  test.each([
    [100 * 1024 ** 3, 'ok'],
    [1024 ** 3, 'warning'],
    [100 * 1024 ** 2, 'problem'],
    [0, 'problem'],
  ])('of %i bytes is rated %s', (freeBytes, state) => {
    expect(checkFreeSpace('orderer1', '/data', freeBytes)).toMatchObject({ check: 'disk', state });
  });

  test('is formatted in human-readable units', () => {
    expect([0, 1, 1023, 1024, 1_048_576, 5.5 * 1024 ** 4].map(formatBytes)).toEqual([
      ...['0 bytes', '1 bytes', '1023 bytes', '1.0 KiB', '1.0 MiB', '5.5 TiB'],
    ]);
  });
});

describe('the check of the time until a disk is full', () => {
  const GIBIBYTE = 1024 ** 3;
  const lasting = (name: string, daysLeft: number | null) => {
    const bytesPerDay = daysLeft === null ? null : GIBIBYTE;
    return {
      name,
      up: true,
      disk: { roomBytes: (daysLeft ?? 1) * GIBIBYTE, bytesPerDay, daysLeft },
    };
  };

  test('warns if less than two weeks remain, and names the disk that will fill up first', () => {
    const found = checkDisks([lasting('a', 30), lasting('b', 13), lasting('c', null)]);
    expect(found).toMatchObject({ check: 'disk', subject: 'b', state: 'warning' });
    expect(found.message).toBe('The disk of b will be full in 13 days at 1.0 GiB a day.');
  });

  test('passes if two weeks or more remain, or if there is no estimate', () => {
    expect(checkDisks([lasting('a', 14)])).toMatchObject({ subject: 'a', state: 'ok' });
    expect(checkDisks([lasting('a', null)])).toMatchObject({ state: 'ok' });
    expect(checkDisks([{ name: 'a', up: true, disk: null }])).toMatchObject({ state: 'ok' });
  });
});

describe('clocks', () => {
  const reading = (orderer: string, offsetMs: number, errorMs = 1) => ({
    orderer,
    offsetMs,
    errorMs,
  });

  test('that agree within a second are fine, regardless of the local clock', () => {
    const found = checkClocks([reading('orderer1', 90_000), reading('orderer2', 90_400)]);
    expect(found.state).toBe('ok');
  });

  test('that differ by over a second cause a warning, and by over ten seconds a problem', () => {
    const warned = checkClocks([reading('orderer1', -3_000), reading('orderer2', 0)]);
    expect(warned.state).toBe('warning');
    expect(warned.message).toBe('The clock of orderer2 is 3.0 s ahead of that of orderer1.');
    const bad = checkClocks([reading('a', 0), reading('b', 11_000), reading('c', 2)]);
    expect(bad).toMatchObject({ state: 'problem', subject: 'orderers' });
    expect(bad.message).toContain('b is 11.0 s ahead of that of c');
    const slow = checkClocks([reading('a', -86_400_000 * 3), reading('b', 0), reading('c', 2)]);
    expect(slow.message).toContain('a is 3 days behind that of b');
  });

  test('are not reported as wrong just because a reply was slow', () => {
    expect(checkClocks([reading('a', 0, 700), reading('b', 1_900, 700)]).state).toBe('ok');
  });
});

describe('a channel', () => {
  const status: ChannelStatus = {
    channel: 'mychannel',
    channelId: 'ab',
    leader: 'orderer1',
    term: 3,
    height: 7,
    voters: 3,
    up: 3,
    quorum: 2,
    members: [],
    verdict: 'healthy',
    cause: null,
    failuresTolerated: 1,
    problems: [],
  };

  test('with a leader and all members up is fine', () => {
    expect(checkChannel(status)).toMatchObject([
      {
        state: 'ok',
        message: 'orderer1 leads; 3 of 3 voters up, 2 needed, height 7. The channel is healthy.',
      },
    ]);
  });

  test('is reported as a problem if it has stopped ordering, and as a warning if at risk', () => {
    const problems = (['NO_LEADER', 'NO_QUORUM', 'NO_SPARE', 'MEMBER_DOWN'] as const).map((code) =>
      describeProblem(code, `${code}.`),
    );
    const found = checkChannel(withProblems(status, problems));
    expect(found[1]?.message).toBe('NO_QUORUM. The channel is unavailable.');
    expect(found.map(({ state }) => state)).toEqual(['problem', 'problem', 'warning', 'warning']);
    expect(found.every(({ remedy }) => remedy !== null)).toBe(true);
  });

  describe('without a leader', () => {
    const remedyFor = (states: readonly MemberState[], ...problems: Problem[]) => {
      const members = states.map((state, at) => ({
        name: `orderer${at + 1}`,
        id: at + 1,
        role: 'voter' as const,
        state,
        term: null,
        height: null,
        lag: null,
      }));
      const counts = { voters: states.length, quorum: Math.floor(states.length / 2) + 1 };
      const leaderless = { ...status, ...counts, leader: null, members };
      return checkChannel(withProblems(leaderless, problems))[0]!.remedy;
    };
    const noQuorum = describeProblem('NO_QUORUM', 'No quorum.');

    test('needs a recovery only if enough of the silent voters have lost their data', () => {
      expect(remedyFor(['follower', 'down', 'lost'], noQuorum)).toMatch(
        /^Start the members.* only if all of orderer2, orderer3 have permanently lost .* cut off/,
      );
      expect(remedyFor(['follower', 'down', 'down', 'down', 'down'], noQuorum)).toContain(
        'only if at least 3 of orderer2, orderer3, orderer4, orderer5 have',
      );
      expect(remedyFor(['follower', 'down'], noQuorum)).toContain('only if orderer2 has');
    });

    test.each<[string, MemberState, Problem[]]>([
      ['has withdrawn', 'withdrawn', [noQuorum]],
      ['has a full disk', 'stopped', [noQuorum, describeProblem('DISK_FULL', '', ['orderer2'])]],
      ['lacks a route', 'down', [noQuorum, describeProblem('ROUTE_DOWN', '', ['orderer2'])]],
      ['leads elsewhere', 'down', [describeProblem('LEADER_UNREACHABLE', '', ['orderer2'])]],
      ['is in an election', 'candidate', [describeProblem('NO_LEADER', '')]],
    ])('must not be recovered if the second of three voters %s', (_, state, problems) => {
      const remedy = remedyFor(['follower', state, 'down'], ...problems);
      expect(remedy).toContain('Do not recover the channel: ');
      expect(remedy).not.toContain('Recovery applies');
    });
  });

  test('with a member that has the wrong key needs a replacement, and no waiting', () => {
    const waiting = withProblems(status, [describeProblem('NO_VOTE', 'No vote.', ['orderer3'])]);
    const withKey = (key: string) =>
      withWrongKeys(waiting, [{ name: 'orderer3', key: 'UA' }], new Map([['orderer3', key]]));
    expect(withKey('UA')).toEqual(waiting);
    expect(checkChannel(withKey('UB'))).toMatchObject([
      { state: 'problem', remedy: expect.stringContaining('cairn member replace') },
    ]);
  });

  test('that is frozen is unavailable, but does not make doctor fail', () => {
    expect(
      checkChannel(withProblems(status, [describeProblem('FROZEN', 'Frozen.')])),
    ).toMatchObject([{ state: 'warning', message: 'Frozen. The channel is unavailable.' }]);
  });
});

describe('old blocks', () => {
  const member = (name: string, kept?: number) => ({
    name,
    id: 1,
    role: 'voter' as const,
    state: 'follower' as const,
    term: 2,
    height: 900,
    lag: 0,
    ...(kept !== undefined && { kept }),
  });
  const look = (orderer: string, prunes: boolean, ...archiveIds: readonly string[]) => ({
    orderer,
    prunes,
    canRead: true,
    findings: [],
    archiveIds: new Map(archiveIds.map((id, at) => [`http://archive${at}`, id])),
  });
  const judged = (members: ReturnType<typeof member>[], looks: ReturnType<typeof look>[]) =>
    checkOldBlocks({ channel: 'mychannel', members, height: 2_000 }, looks).map(
      ({ message }) => message,
    );

  test('cause a warning if they are in only one archive, however many URLs point to it', () => {
    const members = [member('orderer1', 512), member('orderer2', 256)];
    const alone = [look('orderer1', true, 'here'), look('orderer2', true, 'here')];
    expect(judged(members, alone)).toEqual([expect.stringContaining('before 256')]);
    expect(judged(members, [look('orderer1', true, 'here', 'there')])).toEqual([]);
    expect(judged([...members, member('orderer3')], alone)).toEqual([]);
  });

  test('cause a warning if their two archives have the same id, and so might be a single archive', () => {
    const channel = { channel: 'mychannel', members: [member('orderer1', 512)], height: 2_000 };
    expect(checkOldBlocks(channel, [look('orderer1', true, 'here', 'here')])).toMatchObject([
      {
        message: expect.stringContaining('http://archive0 and http://archive1 may be one archive'),
        remedy: expect.stringContaining('exclude "place" from mirroring'),
      },
    ]);
  });

  test('cause a warning if many of them are in no archive', () => {
    const members = [member('orderer1')];
    const archived = { channel: 'mychannel', members, archivedHeight: 0 };
    const looks = [look('orderer1', true, 'here')];
    expect(checkOldBlocks({ ...archived, height: 900 }, looks)).toEqual([]);
    expect(checkOldBlocks({ ...archived, height: 2_000 }, looks)).toMatchObject([
      { state: 'warning', remedy: expect.stringContaining('cairn archive -c mychannel') },
    ]);
  });

  test('cause a warning if an orderer lacks them and has no archive to fetch them from', () => {
    const members = [member('orderer1', 512), member('orderer2')];
    const blind = { ...look('orderer1', false), canRead: false };
    const [found] = checkOldBlocks({ channel: 'mychannel', members, height: 2_000 }, [blind]);
    expect(found).toMatchObject({
      state: 'warning',
      message: expect.stringContaining('no archive configured'),
      remedy: expect.stringMatching(/^Add the same "archive"/),
    });
  });

  test('cause a warning if an orderer lacks them but is configured to keep all blocks', () => {
    const members = [member('orderer1', 512), member('orderer2')];
    const looks = [look('orderer1', false, 'here'), look('orderer2', false, 'here')];
    expect(judged(members, looks)).toEqual([
      expect.stringContaining('orderer1 is configured to keep all'),
    ]);
  });
});
