/** Follows the steps that `cairn recover` prints, and undoes recoveries, in virtual time. */
import type { ClusterStatus } from '@cairn/client/administration';
import { clientName, publicKeyOf, readChannelState, withClusterUser } from '@cairn/cluster';
import { describe, expect, test } from 'vitest';
import { Deployment, type Layout, ownerOf } from './deployment.ts';
import { CommandKilled } from './virtual-host.ts';

const submit = (it: Deployment, text: string) => it.must(`submit -c trade --author {seed} ${text}`);

async function startWithVoters(count: number) {
  const it = await Deployment.start('oneOwner');
  const names = Object.values(it.names).slice(0, count);
  for (const name of names.slice(3)) await it.must(`member add ${name} -c trade`);
  it.wait(2_000);
  return { it, names };
}

function recover(it: Deployment, options = '--yes'): Promise<string> {
  it.wait(6_000);
  return it.must(`recover -c trade ${options}`);
}

function start(it: Deployment, ...names: string[]): void {
  for (const name of names) it.startOrderer(name);
  it.wait(5_000);
}

/** Runs each printed `member add` as the member's owner, and returns the members. */
async function followSteps(it: Deployment, steps: string): Promise<string[]> {
  const commands = [...steps.matchAll(/^ +cairn (member add (\S+) -c trade(?: --learner)?)/gm)];
  for (const [, command, name] of commands) await it.must(command!, ownerOf(name!));
  return commands.map(([, , name]) => name!);
}

async function expectFullStrength(it: Deployment, names: readonly string[]): Promise<void> {
  it.wait(2_000);
  expect(it.voters.sort()).toEqual(names);
  await submit(it, 'last');
  await it.must('status');
}

const savedOn = (it: Deployment, name: string): number => it.host.evidence.get(name)?.length ?? 0;
const isForked = (it: Deployment, name: string): boolean =>
  it.host.orderer(name)!.channel('trade')?.problem?.code === 'CHANNEL_FORKED';

/** Only a command reaches both orderer1 and the others, so each side can have a leader. */
function separateFirst(it: Deployment): void {
  it.host.delayMs = (from, to) =>
    from?.startsWith('orderer') &&
    to.startsWith('orderer') &&
    (from === 'orderer1') !== (to === 'orderer1')
      ? null
      : 1;
}

const ABANDONED = 12;

/** Recovers from the first member, which lacks blocks that the two other voters, now down, have. */
async function abandonBlocks(layout: Layout = 'oneOwner', prepare?: string) {
  const it = await Deployment.start(layout);
  if (prepare !== undefined) await it.must(prepare);
  const { first, second, third, spare } = it.names;
  it.wait(2_000);
  it.host.kill(first);
  it.wait(5_000);
  const from = it.copies[0]!.height;
  for (let count = 0; count < ABANDONED; count++) await submit(it, `abandoned-${count}`);
  it.wait(3_000);
  it.host.kill(second, third, spare);
  it.startOrderer(first);
  return { it, from, steps: await recover(it) };
}

/** Each number of survivors that is no quorum. Without a survivor, a backup becomes the only one. */
test.each([
  [3, 1],
  [4, 1],
  [4, 2],
  [5, 1],
  [5, 2],
])('with %i voters and %i survivors, the steps restore every voter', async (voters, survivors) => {
  const { it, names } = await startWithVoters(voters);
  const lost = names.slice(survivors);
  it.host.kill(...lost);
  const steps = await recover(it);
  it.loseDisk(lost[0]!);
  for (const name of lost) it.startOrderer(name);
  expect(await followSteps(it, steps)).toHaveLength(voters - 1);
  await expectFullStrength(it, names);
  // No other copy was replaced.
  for (const name of names) expect(it.host.orderer(name)!.store.left()).toEqual([]);
});

test.each([
  [3, 2],
  [4, 3],
  [5, 3],
  [5, 4],
])('with %i voters and %i survivors, no recovery is needed', async (voters, survivors) => {
  const { it, names } = await startWithVoters(voters);
  it.host.kill(...names.slice(survivors));
  it.wait(6_000);
  for (const words of ['', ' orderer2 --force'])
    expect((await it.run(`recover${words} -c trade --yes`)).text).toContain('needs no recovery');
});

describe('member add', () => {
  test.each(['oneOwner', 'organizations'] as const)(
    'saves the abandoned blocks of members that have only just started (%s)',
    async (layout) => {
      const { it, steps } = await abandonBlocks(layout);
      const { first, second, third } = it.names;
      for (const name of [second, third]) it.startOrderer(name);
      expect(await followSteps(it, steps)).toEqual([second, third]);
      expect([savedOn(it, second), savedOn(it, third)]).toEqual([ABANDONED, ABANDONED]);
      await expectFullStrength(it, [first, second, third]);
    },
  );

  test("changes nothing in a dry run, without a leader, or for another owner's orderer", async () => {
    const { it } = await abandonBlocks('organizations');
    start(it, 'globex-1');
    const line = 'member add globex-1 -c trade';
    expect(await it.must(`${line} --dry-run`, 'globex')).toContain(
      'would save the abandoned blocks',
    );
    expect((await it.run(line)).text).toContain(`once its owner runs: cairn ${line}`);
    it.host.kill('acme-1');
    expect(await it.run(line, 'globex')).toMatchObject({
      exitCode: 4,
      text: expect.stringContaining('have forked or lack a recovery'),
    });
    expect(isForked(it, 'globex-1')).toBe(true);
  });

  test.each(['-c trade', '--all'])('%s keeps a forked learner a learner', async (scope) => {
    const { it, from } = await abandonBlocks('oneOwner', 'member add orderer4 -c trade --learner');
    start(it, 'orderer4');
    expect(await it.must(`member add orderer4 ${scope}`)).toContain(
      `has saved the abandoned blocks ${from} to ${from + ABANDONED - 1}`,
    );
    expect(savedOn(it, 'orderer4')).toBe(ABANDONED);
    expect(it.config.members.find(({ name }) => name === 'orderer4')!.role).toBe('learner');
  });

  test.each([false, true])(
    'can be killed at any step and repeated (removed: %s)',
    async (isRemoved) => {
      for (let step = 0, isKilled = true; isKilled; step++) {
        const { it } = await abandonBlocks();
        if (isRemoved) await it.must('member remove orderer2,orderer3 -c trade');
        start(it, 'orderer2');
        it.host.killCommandAt(step);
        isKilled = await it.must('member add orderer2 -c trade').then(
          () => false,
          (error) => error instanceof CommandKilled || Promise.reject(error),
        );
        await it.must('member add orderer2 -c trade');
        expect(savedOn(it, 'orderer2')).toBe(ABANDONED);
        expect(it.voters.sort()).toEqual(['orderer1', 'orderer2']);
      }
    },
  );

  test('survives a restart of the member at any moment', async () => {
    for (const delayMs of [0, 50, 100, 200, 400, 1_000]) {
      const { it } = await abandonBlocks();
      start(it, 'orderer2');
      await it.must('member add orderer2 -c trade --detach');
      it.wait(delayMs);
      it.host.kill('orderer2');
      it.startOrderer('orderer2');
      await it.must('member add orderer2 -c trade');
      expect(savedOn(it, 'orderer2')).toBeGreaterThanOrEqual(ABANDONED);
      expect(it.voters.sort()).toEqual(['orderer1', 'orderer2']);
    }
  });
});

describe('member leave', () => {
  test('deletes a forked copy only with --force', async () => {
    const { it } = await abandonBlocks();
    await it.must('member remove orderer2,orderer3 -c trade');
    start(it, 'orderer2');
    const line = 'member leave orderer2 -c trade';
    expect((await it.run(line)).text).toMatch(/Nothing was deleted.*only copy of abandoned blocks/);
    expect(isForked(it, 'orderer2')).toBe(true);
    await it.must(`${line} --force --yes`);
    expect(it.storedHeights(['orderer2']).size).toBe(0);
  });

  test('keeps a recovered copy that the abandoned history has removed', async () => {
    const it = await Deployment.start('oneOwner');
    it.host.kill('orderer1');
    it.wait(5_000);
    await it.must('member remove orderer1 -c trade');
    it.wait(3_000);
    it.host.kill('orderer2', 'orderer3');
    it.startOrderer('orderer1');
    await recover(it);
    separateFirst(it);
    start(it, 'orderer2', 'orderer3');
    it.host.respondsFirst = 'orderer2';
    // Each request of the command can reach either side.
    for (let round = 0; round < 20; round++) {
      const { exitCode, text } = await it.run('member leave orderer1 -c trade --dry-run');
      expect(text).toMatch(
        /Nothing was deleted.*(different (history|config blocks)|two histories)|is a member of trade/,
      );
      expect(exitCode).not.toBe(0);
    }
  });
});

describe('two histories', () => {
  const copyOn = (it: Deployment, name: string) => it.host.orderer(name)!.channel('trade')!;
  const healthOn = (it: Deployment, name: string) =>
    it.host.orderer(name)!.healthOf('trade')!.health;
  /** The seed that replaces the directory's own as the administrator. */
  const successor = (it: Deployment) => it.directory().signingSeed('orderer5');

  async function statusOf(it: Deployment) {
    const { exitCode, out } = await it.run('status -c trade --json');
    return { exitCode, ...(JSON.parse(out) as ClusterStatus).channels[0]! };
  }

  /** Runs the first command in the next step, with the key that it asks for. */
  async function follow(it: Deployment, pattern = /"cairn (member add [^"]+)"/, more = '') {
    const [, command] = pattern.exec((await statusOf(it)).problems[0]!.nextStep)!;
    return await it.must(`${command} --sign-with ${successor(it)}${more}`);
  }

  /** Recovers on orderer1 with a key that the others, now down, have retired without it. */
  async function recoverWithRetiredKey(meanwhile?: string) {
    const it = await Deployment.start('oneOwner');
    it.wait(2_000);
    const from = copyOn(it, 'orderer1').height;
    it.host.kill('orderer1');
    it.wait(5_000);
    if (meanwhile !== undefined) await it.must(meanwhile);
    const signers = `-c trade --sign-with {seed},${successor(it)}`;
    await it.must(`admin add ${publicKeyOf(successor(it))} ${signers}`);
    await it.must(`admin remove ${publicKeyOf(it.expand('{seed}'))} ${signers}`);
    await submit(it, 'kept');
    it.wait(3_000);
    it.host.kill('orderer2', 'orderer3');
    it.startOrderer('orderer1');
    await recover(it);
    for (let count = 0; count < 8; count++) await submit(it, `void-${count}`);
    return { it, from };
  }

  async function expectHealed(it: Deployment, names: readonly string[]): Promise<void> {
    it.wait(6_000);
    expect(await statusOf(it)).toMatchObject({ exitCode: 0, verdict: 'healthy', problems: [] });
    for (const name of names) expect(healthOn(it, name).problems).toEqual([]);
    await expectFullStrength(it, names);
  }

  test.each([
    ['a member', undefined],
    ['a former member', 'member remove orderer1 -c trade'],
  ])(
    'are reported if %s has an unapproved recovery, and the next step ends it',
    async (_, line) => {
      const { it, from } = await recoverWithRetiredKey(line);
      start(it, 'orderer2', 'orderer3');
      it.wait(5_000);
      const { height, leaderName: leader } = copyOn(it, 'orderer2');
      const abandoned = copyOn(it, 'orderer1').height - from;
      for (const first of ['orderer1', 'orderer2']) {
        it.host.respondsFirst = first;
        const status = await statusOf(it);
        expect(status).toMatchObject({ exitCode: 4, cause: 'TWO_HISTORIES', leader, height });
        expect(status.problems[0]!.members).toEqual(['orderer1']);
        expect(await it.must('admin list -c trade')).toContain(publicKeyOf(successor(it)));
      }
      const sides = /orderer2, orderer3 \(leader orderer[23].*orderer1 \(leader orderer1/;
      expect(await it.examine()).toMatch(sides);
      const { text } = await it.run('status -c trade');
      expect(text).toMatch(sides);
      expect(text.match(/Next step/g)).toHaveLength(1);
      expect(healthOn(it, 'orderer1')).toMatchObject({ verdict: 'unknown', leader: null });
      expect(healthOn(it, 'orderer2').cause).toBe('RECOVERY_IGNORED');

      it.host.respondsFirst = 'orderer1';
      await it.must(`member add orderer1 -c trade --dry-run --sign-with ${successor(it)}`);
      expect(copyOn(it, 'orderer1').isLeader).toBe(true);
      expect(await follow(it)).toContain(`abandoned blocks ${from} to ${from + abandoned - 1}`);
      expect(savedOn(it, 'orderer1')).toBe(abandoned);
      await expectHealed(it, ['orderer1', 'orderer2', 'orderer3']);
    },
  );

  test('become one again if the unapproved history has several members', async () => {
    const { it, from } = await recoverWithRetiredKey();
    await it.must('member add orderer4 -c trade');
    start(it, 'orderer2', 'orderer3');
    it.wait(5_000);
    const abandoned = copyOn(it, 'orderer1').height - from;
    // The new copy on orderer4 starts while orderer1 still offers the recovery.
    await it.must(`member add orderer4 -c trade --sign-with ${successor(it)}`);
    await follow(it);
    expect([savedOn(it, 'orderer1'), savedOn(it, 'orderer4')]).toEqual([abandoned, abandoned]);
    await expectHealed(it, ['orderer1', 'orderer2', 'orderer3', 'orderer4']);
  });

  test('stay reported while the orderer with the unapproved recovery is down', async () => {
    const { it } = await recoverWithRetiredKey();
    start(it, 'orderer2', 'orderer3');
    it.host.kill('orderer1');
    it.wait(60_000);
    const { cause, problems } = await statusOf(it);
    expect(cause).toBe('RECOVERY_IGNORED');
    expect(problems[0]!.nextStep).toContain('start orderer1, and run "cairn member add orderer1');
    it.startOrderer('orderer1');
    await it.must(`member add orderer1 -c trade --sign-with ${successor(it)}`);
    await expectHealed(it, ['orderer1', 'orderer2', 'orderer3']);
  });

  test('become one again if the approved history has lost its majority', async () => {
    const { it } = await recoverWithRetiredKey();
    start(it, 'orderer2');
    const { height } = copyOn(it, 'orderer2');
    expect(await statusOf(it)).toMatchObject({ exitCode: 4, leader: null, height });
    await follow(it, /"cairn (recover [^"]+)"/, ' --yes');
    it.wait(5_000);
    await follow(it);
    it.startOrderer('orderer3');
    await it.must(`member add orderer3 -c trade --sign-with ${successor(it)}`);
    await expectHealed(it, ['orderer1', 'orderer2', 'orderer3']);
  });

  test('cannot be ended by a policy that keys retired since the recovery have approved', async () => {
    const { it } = await recoverWithRetiredKey();
    await it.must('admin remove {formerKey} -c trade');
    start(it, 'orderer2', 'orderer3');
    it.wait(5_000);
    expect(await statusOf(it)).toMatchObject({ cause: 'TWO_HISTORIES', leader: null });
    const { bootstrap } = it.host.orderer('orderer1')!;
    bootstrap.stopUnapproved('trade', it.channelId, () => {});
    it.wait(1_000);
    expect(copyOn(it, 'orderer1').isLeader).toBe(true);
  });

  test('that cannot reach each other block every change, until they are reconnected', async () => {
    const { it } = await abandonBlocks();
    const { delayMs } = it.host;
    separateFirst(it);
    start(it, 'orderer2', 'orderer3');
    it.wait(5_000);
    for (const first of ['orderer1', 'orderer2']) {
      it.host.respondsFirst = first;
      const status = await statusOf(it);
      expect(status).toMatchObject({ exitCode: 4, cause: 'TWO_HISTORIES', leader: null });
      expect(status.problems).toHaveLength(1);
      expect((await it.run('channel freeze -c trade')).text).toContain('has two histories');
    }
    expect(it.copies.some(({ config }) => config.frozen)).toBe(false);
    it.host.delayMs = delayMs;
    it.wait(10_000);
    expect((await statusOf(it)).cause).toBe('CHANNEL_FORKED');
    await it.must('member add orderer2,orderer3 -c trade');
    expect(savedOn(it, 'orderer2')).toBe(ABANDONED);
    await expectHealed(it, ['orderer1', 'orderer2', 'orderer3']);
  });

  test('never lend their settings to each other, even if neither lists the other', async () => {
    const it = await Deployment.start('oneOwner');
    it.host.kill('orderer1');
    it.wait(5_000);
    await it.must('member remove orderer1 -c trade');
    it.wait(3_000);
    it.host.kill('orderer2', 'orderer3');
    it.startOrderer('orderer1');
    await recover(it);
    await it.must('member remove orderer2,orderer3 -c trade');
    for (const word of ['freeze', 'unfreeze', 'freeze']) await it.must(`channel ${word} -c trade`);
    separateFirst(it);
    start(it, 'orderer2', 'orderer3');
    for (let round = 0; round < 20; round++) {
      const state = await it.host.drive(
        withClusterUser(it.directory(), clientName, (connection) =>
          readChannelState('trade', connection, { waitMs: 0 }),
        ),
      );
      if (state.kind !== 'unknown') expect(state.config.frozen).toBe(state.info.frozen);
    }
  });
});

describe('recover', () => {
  test('undoes a recovery only with --force, and counts the blocks of the other history', async () => {
    const { it, from } = await abandonBlocks();
    await submit(it, 'mistaken');
    const mistaken = it.host.orderer('orderer1')!.channel('trade')!.height - from;
    start(it, 'orderer2', 'orderer3');
    expect((await it.run('recover -c trade --force --yes')).text).toContain('needs no recovery');
    expect((await it.run('recover orderer2 -c trade --yes')).text).toMatch(/Nothing was.*--force/);
    const steps = await recover(it, 'orderer2 --force --yes');
    expect(steps).toContain(`undoes the recovery of trade from orderer1 at block ${from}`);
    expect(steps.match(/This abandons.*\)/g)).toEqual([
      `This abandons ${mistaken} of the blocks of trade on orderer1 (${from} to ${from + mistaken - 1})`,
    ]);
    await followSteps(it, steps);
    expect([savedOn(it, 'orderer1'), savedOn(it, 'orderer3')]).toEqual([mistaken, 0]);
    await expectFullStrength(it, ['orderer1', 'orderer2', 'orderer3']);
  });

  test('does not undo a recovery while an orderer of release 0.13 would continue it', async () => {
    const { it } = await abandonBlocks();
    start(it, 'orderer2', 'orderer3');
    const { bootstrap } = it.host.orderer('orderer1')!;
    const step = bootstrap.step.bind(bootstrap);
    const asReleased = { obeysRecoveries: undefined };
    bootstrap.step = (name, done, work) =>
      step(name, (outcome) => done(Object.assign({}, outcome, asReleased)), work);
    const { text } = await it.run('recover orderer2 -c trade --force --yes');
    expect(text).toContain('Upgrade orderer1');
    expect(isForked(it, 'orderer2')).toBe(true);
  });

  test('undoes a recovery through a file', async () => {
    const { it } = await abandonBlocks('organizations');
    start(it, 'globex-1', 'globex-2');
    await it.must('recover globex-1 -c trade --force --out @undo.yaml');
    expect(await it.must('channel config diff -f @undo.yaml', 'globex')).toMatch(
      /undoes the recovery.*loses 2 blocks that acme-1 has/s,
    );
    const apply = 'channel config apply -f @undo.yaml --yes';
    expect((await it.run(apply, 'globex')).text).toContain('add --force');
    await followSteps(it, await it.must(`${apply} --force`, 'globex'));
    await expectFullStrength(it, ['acme-1', 'globex-1', 'globex-2']);
  });

  test('does not undo a recovery whose new administrators have not approved', async () => {
    const { it } = await abandonBlocks();
    start(it, 'orderer2');
    const seed = it.directory().signingSeed('orderer4');
    await it.must(
      `admin add ${publicKeyOf(seed)} -c trade --required 2 --sign-with {seed},${seed}`,
    );
    const { text } = await it.run('recover orderer2 -c trade --force --yes');
    expect(text).toContain('has other administrators on orderer1');
  });

  test('does not choose a fenced copy, even if no other one responds', async () => {
    const { it } = await abandonBlocks();
    start(it, 'orderer2');
    it.host.kill('orderer1');
    it.wait(6_000);
    for (const words of ['-c trade', '-c trade --force', '--all --force'])
      expect((await it.run(`recover ${words} --yes`)).text).toContain('more than one history');
    expect((await it.run('recover orderer2 -c trade --yes')).text).toContain('add --force');
    expect(isForked(it, 'orderer2')).toBe(true);
  });

  test('is not preceded by advice to start an orderer that runs without its data', async () => {
    const { it } = await abandonBlocks();
    start(it, 'orderer2');
    it.loseDisk('orderer1');
    start(it, 'orderer1');
    const { text } = await it.run('status -c trade');
    expect(text).toContain('running without its data');
    expect(text).not.toContain('Start orderer1');
  });

  test('a second time does not count the blocks that are already abandoned', async () => {
    const { it } = await abandonBlocks();
    start(it, 'orderer2', 'orderer3');
    await it.must('member add orderer2 -c trade');
    it.host.kill('orderer2');
    it.wait(6_000);
    expect((await it.run('recover -c trade --yes')).text).toContain('more than one history');
    const steps = await recover(it, 'orderer1 --yes');
    expect(steps).toContain(`with ${ABANDONED} abandoned blocks`);
    expect(steps).not.toContain('This abandons');
    it.startOrderer('orderer2');
    await followSteps(it, steps);
    await expectFullStrength(it, ['orderer1', 'orderer2', 'orderer3']);
  });

  test('settles a tie', async () => {
    const { it, from } = await abandonBlocks();
    it.host.kill('orderer1');
    it.startOrderer('orderer2');
    await recover(it);
    start(it, 'orderer1', 'orderer3');
    it.wait(10_000);
    expect((await it.run('recover -c trade --force --yes')).text).toContain('tied with');
    const lost = it.storedHeights(['orderer2']).get(it.channelId)! - from;
    const steps = await recover(it, 'orderer1 --force --yes');
    expect(steps).toContain(`This abandons ${lost} of the blocks of trade on orderer2`);
    await followSteps(it, steps);
    await expectFullStrength(it, ['orderer1', 'orderer2', 'orderer3']);
  });
});
