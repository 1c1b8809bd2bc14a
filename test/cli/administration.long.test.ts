/**
 * Changes the members, settings and leader of a running channel, using the commands as documented.
 */
import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { decodeSeed, encodeKey, orThrow } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { afterAll, beforeAll, expect } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { shellCommandsIn } from '../docs/shell-commands.ts';
import { story } from '../docs/story.ts';
import { cairnHere, shortTimeout } from '../support/command.ts';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { anyFreePorts, commandsIn } from './support.ts';

const directory = makeGuardedDirectory('cairn-administration-', { hasDetached: true });
const dir = join(directory.path, '.cairn');

const commands = commandsIn(dir);
const commandsRun: string[] = [];
const noted =
  <T>(command: (...words: readonly string[]) => T) =>
  (...words: readonly string[]): T => {
    commandsRun.push(words.join(' '));
    return command(...words);
  };
const [here, done] = [noted(commands.here), noted(commands.done)];

function publicKeyOf(seedFile: string): string {
  const seed = orThrow(decodeSeed(readFileSync(seedFile, 'utf8').trim()));
  return encodeKey(nodeCrypto.createSigner(seed).publicKey);
}

async function statusNow() {
  const [channel] = JSON.parse(await done('status', '-c', 'mychannel', '--json')).channels;
  return channel;
}

beforeAll(async () => {
  const up = await cairnHere(['up', '--detach', '--orderers', '3', '--dir', dir, ...anyFreePorts]);
  expect(up.exitCode, up.stderr).toBe(0);
}, 60_000);

afterAll(async () => {
  await here('down');
  await directory.remove();
});

const step = story('an administrator changes a running cluster with every documented command');

step('a new orderer is added and replaces another', async () => {
  await done('submit', '-c', 'mychannel', 'before', '--id', 'before');
  expect(await done('orderer', 'add', 'spare')).toMatch(
    /spare is running.*cairn member add spare/s,
  );
  expect(await done('member', 'add', 'spare', '-c', 'mychannel')).toMatch(
    /members of mychannel are orderer1, orderer2, orderer3, spare/,
  );
  expect(await statusNow()).toMatchObject({ voters: 4, up: 4, problems: [] });

  expect(await done('orderer', 'add', 'orderer5')).toMatch(/orderer5 is running/);
  const words = ['member', 'replace', 'orderer1,orderer2', 'orderer5', '-c', 'mychannel'];
  expect((await here(...words)).stderr).toMatch(/same number of old and new orderers/);
  await done('member', 'replace', 'orderer1', 'orderer5', '-c', 'mychannel');
  // Every step is idempotent.
  for (const words of [
    ['replace', 'orderer1', 'orderer5'],
    ['add', 'orderer5'],
  ]) {
    expect(await done('member', ...words, '-c', 'mychannel')).toMatch(/are already orderer2/);
  }
  expect(await here('member', 'replace', 'orderer2', 'spare', '-c', 'mychannel')).toMatchObject({
    exitCode: 1,
    stderr: expect.stringMatching(/spare is already a member of mychannel/),
  });
  await done('member', 'add', 'spare', '-c', 'mychannel', '--learner');
  expect(await statusNow()).toMatchObject({ voters: 3 });
  await done('member', 'add', 'spare', '-c', 'mychannel');
  expect(await statusNow()).toMatchObject({ voters: 4 });
  const removal = ['member', 'remove', 'spare', '-c', 'mychannel'];
  expect(await done(...removal, '--dry-run')).toMatch(/would be/);
  await done(...removal);
  const file = join(directory.path, 'addition.yaml');
  expect(await done('member', 'add', 'spare', '-c', 'mychannel', '--out', file)).toMatch(
    /Wrote the change/,
  );
  const everywhere = ['member', 'replace', 'orderer2', 'spare', '--all', '--dry-run'];
  expect(await done(...everywhere)).toMatch(/members of mychannel would be .*spare/);
  const status = await statusNow();
  expect(status).toMatchObject({ voters: 3, up: 3, problems: [] });
  expect(status.members.map(({ name }: { name: string }) => name).sort()).toEqual([
    'orderer2',
    'orderer3',
    'orderer5',
  ]);
  const again = await done('submit', '-c', 'mychannel', 'before', '--id', 'before', '--json');
  expect(JSON.parse(again)).toMatchObject({ block: 1, duplicate: true });
  await done('verify', '-c', 'mychannel');

  const [proof, genesis] = ['before.tlog-proof', 'genesis'].map((name) =>
    join(directory.path, name),
  ) as [string, string];
  await done('prove', 'before', '-c', 'mychannel', '--out', proof);
  await done('fetch', '0', '-c', 'mychannel', '--out', genesis);
  const found = await done('verify', '--proof', proof, '--genesis', genesis, '--json');
  expect(JSON.parse(found)).toMatchObject({ id: 'before', block: 1, valid: true });
});

step('leadership moves to the requested member', async () => {
  const { leader, members } = await statusNow();
  const next = members.find(({ name }: { name: string }) => name !== leader).name;
  expect(await done('member', 'transfer-leader', next, '-c', 'mychannel')).toContain(
    `${next} leads mychannel`,
  );
  expect((await statusNow()).leader).toBe(next);
  const tried = await here('member', 'transfer-leader', next, '-c', 'mychannel', '--dry-run');
  expect(tried).toMatchObject({
    exitCode: 2,
    stderr: expect.stringMatching(/does not support --dry-run/),
  });
  const rejected = await here('member', 'transfer-leader', 'spare', '-c', 'mychannel');
  expect(rejected).toMatchObject({
    exitCode: 1,
    stderr: expect.stringMatching(/is not a voter/),
  });
});

step('a mistaken name is rejected with a short message', async () => {
  const mistakes = [
    [['add', 'nobody'], 4, /nobody (does not answer|did not respond)/],
    [['remove', 'nobody'], 3, /nobody is not a member of mychannel; its members are orderer2/],
    [['add'], 2, /requires an orderer name/],
    [['add', 'Bad_Name'], 2, /must be lower-case letters/],
  ] as const;
  for (const [words, exitCode, sentence] of mistakes) {
    const rejected = await here('member', ...words, '-c', 'mychannel', ...shortTimeout);
    expect(rejected).toMatchObject({ exitCode, stderr: expect.stringMatching(sentence) });
    expect(rejected.stderr.trim().split('\n')).toHaveLength(1);
  }
});

step(
  'changes can be restricted to listed administrators, and an administrator can be removed',
  async () => {
    const own = publicKeyOf(join(dir, 'keys', 'admin.signing.nk'));
    const channel = ['-c', 'mychannel'];
    const spareSeed = join(dir, 'keys', 'admin.spare.signing.nk');
    const list = await done('admin', 'list', ...channel);
    expect(list).toMatch(/needs 1 of these 2 signatures/);
    expect(list).toContain(`${own}  (yours)`);
    const file = join(directory.path, 'administrators.yaml');
    const other = publicKeyOf(join(dir, 'keys', 'orderer1.signing.nk'));
    const both = [`${own},${other}`, ...channel, '--required', '2'];
    expect(await done('admin', 'add', ...both, '--out', file)).toMatch(/Wrote the change/);
    await done('channel', 'freeze', ...channel);
    await done('channel', 'unfreeze', ...channel, '--sign-with', spareSeed);
    // A login alone is not enough.
    const stranger = join(dir, 'keys', 'client.signing.nk');
    expect(await here('channel', 'freeze', ...channel, '--sign-with', stranger)).toMatchObject({
      exitCode: 1,
      stderr: expect.stringMatching(/dministrators must sign the change/),
    });
    expect(await done('admin', 'remove', publicKeyOf(spareSeed), ...channel)).toMatch(
      /needs 1 of these 1 signatures/,
    );
    const seeds = `${join(dir, 'keys', 'admin.signing.nk')},${spareSeed}`;
    expect(
      await done('admin', 'add', publicKeyOf(spareSeed), ...channel, '--sign-with', seeds),
    ).toMatch(/needs 1 of these 2 signatures/);
    await done('admin', 'remove', publicKeyOf(spareSeed), ...channel);
    expect(await here('admin', 'add', 'U123', ...channel)).toMatchObject({ exitCode: 2 });
    expect(await done('admin', 'remove', own, ...channel)).toMatch(/Every administrator/);
    expect(await done('admin', 'add', own, ...channel)).toContain(`${own}  (yours)`);
    expect(await done('admin', 'remove', own, ...channel)).toMatch(/Every administrator/);
    // Repeating the latest change succeeds, but any other key that is not listed is a mistake.
    expect(await done('admin', 'remove', own, ...channel)).toMatch(/Every administrator/);
    expect(await here('admin', 'remove', other, ...channel)).toMatchObject({ exitCode: 3 });
  },
);

step('a removed orderer deletes its blocks only on request', async () => {
  const member = ['member', 'leave', 'orderer2', '-c', 'mychannel', ...shortTimeout];
  const rejected = await here(...member);
  expect(rejected).toMatchObject({
    exitCode: 1,
    stderr: expect.stringMatching(/is a member of/),
  });
  expect(await here(...member, '--dry-run')).toMatchObject({
    exitCode: 1,
    stderr: rejected.stderr,
  });
  expect(await here('member', 'leave', 'orderer1', '-c', 'mychannl')).toMatchObject({
    exitCode: 3,
    stderr: expect.stringMatching(/has a channel named mychannl|serves a channel named mychannl/),
  });
  expect(await here('member', 'leave', 'spare', '-c', 'audit')).toMatchObject({
    exitCode: 3,
    stderr: expect.stringMatching(/spare has no blocks of channel audit/),
  });
  // orderer1 was replaced in an earlier step.
  const words = ['member', 'leave', 'orderer1', '-c', 'mychannel', '--dry-run'];
  expect(await done(...words)).toMatch(/would delete mychannel/);
  const verified = await done('verify', '-c', 'mychannel');
  expect(verified).toMatch(/orderer1: \d+ blocks, removed since$/m);
  expect(verified).toMatch(/verified from the bytes, the same on every orderer that has them\.$/m);
  expect(await done('member', 'leave', 'orderer1', '-c', 'mychannel')).toMatch(
    /has deleted mychannel/,
  );
  // Deleting the channel also deleted the orderer's record of its votes, so the orderer rejoins
  // as a new Raft node.
  await done('member', 'add', 'orderer1', '-c', 'mychannel');
  expect(await statusNow()).toMatchObject({ voters: 4, up: 4, problems: [] });
  await done('member', 'remove', 'orderer1', '-c', 'mychannel');
});

step('settings are shown, edited, compared and applied', async () => {
  const file = join(directory.path, 'change.yaml');
  const set = ['channel', 'config', 'set', 'batch.maxTransactions=500', '-c', 'mychannel'];
  expect(await done(...set)).toMatch(/batch\.maxTransactions: \d+ -> 500/);
  expect(await done(...set)).toMatch(/nothing was changed/);
  const text = await done('channel', 'config', 'show', '-c', 'mychannel');
  writeFileSync(file, text);
  expect(await done('channel', 'config', 'diff', '-f', file)).toBe('No differences.\n');
  expect(await done('channel', 'config', 'apply', '-f', file)).toMatch(/nothing was changed/);
  writeFileSync(file, text.replace(/timeoutMs: \d+/, 'timeoutMs: 42'));
  const line = /batch\.timeoutMs: \d+ -> 42/;
  expect(await done('channel', 'config', 'diff', '-f', file)).toMatch(line);
  const dryRun = await done('channel', 'config', 'apply', '-f', file, '--dry-run');
  expect(dryRun).toMatch(/would be accepted/);
  // This channel requires no signature, but an extra one is harmless.
  expect(await done('channel', 'config', 'sign', '-f', file)).toMatch(/has 1 signature\.$/m);
  expect(await done('channel', 'config', 'apply', '-f', file)).toMatch(line);
  expect(await done('channel', 'info', '-c', 'mychannel')).toMatch(/after 42 ms/);
  // A second change that is based on the old settings is now outdated.
  writeFileSync(file, text);
  const stale = await here('channel', 'config', 'apply', '-f', file);
  expect(stale).toMatchObject({
    exitCode: 1,
    stderr: expect.stringMatching(/have been modified since/),
  });
});

step('a frozen channel serves its blocks but accepts no transactions', async () => {
  expect(await done('channel', 'freeze', '-c', 'mychannel')).toMatch(/frozen: false -> true/);
  expect(await done('channel', 'freeze', '-c', 'mychannel')).toMatch(/nothing was changed/);
  const words = ['submit', '-c', 'mychannel', 'x'];
  expect(await here(...words, ...shortTimeout)).toMatchObject({
    exitCode: 4,
    stderr: expect.stringMatching(/frozen/),
  });
  await done('fetch', 'newest', '-c', 'mychannel');
  await done('channel', 'unfreeze', '-c', 'mychannel');
  await done(...words);
});

step('the list includes every channel', async () => {
  expect(await done('channel', 'list')).toMatch(
    /mychannel +orderer\d +\d+ +orderer2, orderer3, orderer5/,
  );
  expect(readFileSync(join(dir, 'cluster.json'), 'utf8')).toContain('orderer5');
});

step(
  'settings can be changed in an editor, and need signatures after a policy is set',
  async () => {
    const editor = join(directory.path, 'editor.sh');
    const edit = async (expression: string) => {
      writeFileSync(editor, `#!/bin/sh\nsed -i "${expression}" "$1"\n`, { mode: 0o755 });
      const words = ['channel', 'config', 'edit', '-c', 'mychannel', '--dir', dir];
      commandsRun.push(words.join(' '));
      return await cairnHere(words, { environment: { EDITOR: editor } });
    };
    expect((await edit('s/timeoutMs: 42/timeoutMs: 43/')).stdout).toMatch(/42 -> 43/);

    const file = join(directory.path, 'policy.yaml');
    const text = await done('channel', 'config', 'show', '-c', 'mychannel');
    const own = /Your key is (U[A-Z2-7]{55})/.exec(text)?.[1];
    const others = join(dir, 'keys', 'orderer1.signing.nk');
    const keys = [own, publicKeyOf(others)].sort().join(', ');
    writeFileSync(
      file,
      text.replace('policies: {}', `policies: { admins: { keys: [${keys}], required: 2 } }`),
    );
    // The new administrator must prove that it can sign.
    expect(await here('channel', 'config', 'apply', '-f', file)).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining(`not yet signed by ${publicKeyOf(others)}`),
    });
    await done('channel', 'config', 'sign', '-f', file, '--sign-with', others);
    await done('channel', 'config', 'apply', '-f', file);

    const rejected = await edit('s/timeoutMs: 43/timeoutMs: 44/');
    expect(rejected).toMatchObject({
      exitCode: 1,
      stderr: expect.stringMatching(/1 of 2 required signatures are present/),
    });
    const kept = /is saved in (\S+)\. Have/.exec(rejected.stderr)![1]!;
    const second = await edit('s/timeoutMs: 43/timeoutMs: 46/');
    expect(second.stderr).toContain('is saved in mychannel.change-2.yaml');
    renameSync('mychannel.change-2.yaml', join(directory.path, 'second.yaml'));
    const elsewhere = join(directory.path, 'kept.yaml');
    renameSync(kept, elsewhere);
    expect(await done('channel', 'config', 'sign', '-f', elsewhere, '--sign-with', others)).toMatch(
      /timeoutMs: 43 -> 44.*has 2 signatures/s,
    );
    // A signature must not be carried over to content that someone else changed after signing.
    const signed = readFileSync(elsewhere, 'utf8');
    writeFileSync(elsewhere, signed.replace('timeoutMs: 44', 'timeoutMs: 45'));
    expect(await here('channel', 'config', 'apply', '-f', elsewhere)).toMatchObject({
      exitCode: 1,
      stderr: expect.stringMatching(/The change was edited after U[A-Z2-7]+ signed it/),
    });
    writeFileSync(elsewhere, signed);
    expect(await done('channel', 'config', 'apply', '-f', elsewhere)).toMatch(/43 -> 44/);
    // Later steps change the channel with one key.
    const words = ['admin', 'remove', keys.replace(' ', ''), '-c', 'mychannel', '--out', file];
    await done(...words, '--sign-with', others);
    await done('channel', 'config', 'sign', '-f', file);
    await done('channel', 'config', 'apply', '-f', file);
  },
);

step(
  'an orderer can be removed from the cluster when no channel uses it, and the cluster restarts with the same members',
  async () => {
    expect(await here('orderer', 'remove', 'orderer5')).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining('cairn member remove orderer5 -c mychannel'),
    });
    // This orderer created the channel and was replaced in an earlier step, but is still a member
    // of "audit".
    expect(await here('orderer', 'remove', 'orderer1')).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining('cairn member remove orderer1 -c audit'),
    });
    await done('member', 'replace', 'orderer1', 'spare', '-c', 'audit');
    const kept = join(dir, 'removed', 'orderer1');
    expect(await done('orderer', 'remove', 'orderer1')).toContain(kept);
    expect(readdirSync(kept).sort()).toEqual([
      ...['data', 'orderer1.log', 'orderer1.nk', 'orderer1.yaml'],
    ]);
    expect(readFileSync(join(dir, 'nats', 'users.conf'), 'utf8')).not.toContain('orderer1');
    expect(await here('orderer', 'remove', 'orderer1')).toMatchObject({ exitCode: 3 });

    const namesOf = (members: readonly { name: string }[]) => members.map(({ name }) => name);
    const before = namesOf((await statusNow()).members);
    await done('down');
    const up = await cairnHere(['up', '--detach', '--dir', dir]);
    expect(up, up.stderr).toMatchObject({ exitCode: 0, stderr: expect.not.stringMatching(/!/) });
    const after = await statusNow();
    expect(after).toMatchObject({ voters: 3, up: 3, problems: [] });
    expect(namesOf(after.members)).toEqual(before);
    const { orderers } = JSON.parse(await done('status', '--json'));
    expect(orderers.map(({ name, up }: { name: string; up: boolean }) => [name, up])).toEqual(
      ['orderer2', 'orderer3', 'orderer5', 'spare'].map((name) => [name, true]),
    );
    await done('channel', 'create', '-f', join(dir, 'channels'));
  },
);

step(
  'channels whose definitions list no members are placed on the orderers with the fewest channels, and stay there',
  async () => {
    const definitions = join(directory.path, 'many');
    const create = ['channel', 'create', '-f', definitions];
    mkdirSync(definitions);
    const names = Array.from({ length: 10 }, (_, at) => `many-${at}`);
    for (const name of names) writeFileSync(join(definitions, `${name}.yaml`), `channel: ${name}`);
    expect(await here(...create, '--replicas', '9')).toMatchObject({
      exitCode: 4,
      stderr: expect.stringMatching(/Only .* responded, but --replicas requires 9/),
    });
    const first = await done(...create, '--replicas', '3', '--json');
    const channels = first.split('\n').flatMap((line) => (line === '' ? [] : JSON.parse(line)));
    expect(channels.map(({ channel }) => channel)).toEqual(names);
    const members: string[] = channels.flatMap(({ members }) => members);
    const counts = ['orderer2', 'orderer3', 'orderer5', 'spare'].map(
      (name) => members.filter((member) => member === name).length,
    );
    expect(Math.min(...counts), `${counts}`).toBeGreaterThanOrEqual(3);
    expect(members).toHaveLength(30);
    const again = await done(...create, '--replicas', '3', '--json');
    expect(again).toBe(first.replaceAll('"founded"', '"existed"'));
  },
);

step(
  'recover reports that a channel with a leader and a majority needs no recovery, without prompting for confirmation',
  async () => {
    expect(await here('recover', '-c', 'mychannel')).toMatchObject({
      exitCode: 1,
      stderr: expect.stringMatching(/leads mychannel and .*, so it needs no recovery\.\n$/),
    });
  },
);

step('a drained orderer leads no channel until it is undrained', async () => {
  const leadersNow = async () => {
    const { channels } = JSON.parse(await done('status', '--json'));
    return channels.map(({ leader }: { leader: string }) => leader);
  };
  const [name] = await leadersNow();
  expect(await done('drain', name)).toMatch(/is drained: it leads no channel/);
  expect(await leadersNow()).not.toContain(name);
  expect((await here('status')).stdout).toContain(`drained: ${name}`);
  await done('undrain', name);
  expect((await here('status')).stdout).not.toContain('drained');
  expect(await here('drain', 'nobody')).toMatchObject({
    exitCode: 4,
    stderr: expect.stringMatching(/nobody (does not answer|did not respond)/),
  });
});

step(
  'a channel that already exists is unchanged, and differences from its definition are reported',
  async () => {
    const file = join(directory.path, 'terms.yaml');
    const create = ['channel', 'create', '-f', file];
    writeFileSync(file, 'channel: terms\nmembers: [orderer2, orderer3, orderer5]\n');
    await done(...create);
    expect(await here(...create)).toMatchObject({ exitCode: 0, stderr: '' });
    writeFileSync(file, 'channel: terms\nmembers: [orderer2, orderer5]\nbatch: { timeoutMs: 7 }\n');
    expect(await here(...create)).toMatchObject({
      exitCode: 0,
      stdout: expect.stringMatching(/terms exists/),
      stderr: expect.stringMatching(
        /members\.orderer3: voter U\w+ -> none\n.*batch\.timeoutMs: 100 -> 7\n.*config edit/s,
      ),
    });
    writeFileSync(file, 'channel: terms\nmembers: [spare]\n');
    expect(await here(...create)).toMatchObject({
      exitCode: 1,
      stderr: expect.stringMatching(
        /A different channel named terms.*orderer2, orderer3, orderer5/,
      ),
    });
  },
);

step('a channel can be removed permanently, which frees its name', async () => {
  const create = ['channel', 'create', '-f', join(directory.path, 'brief.yaml')];
  writeFileSync(join(directory.path, 'brief.yaml'), 'channel: brief\n');
  const elsewhere = ['--members', 'orderer2,orderer3,spare', '--nkey'];
  await done(...create, ...elsewhere, join(dir, 'keys', 'admin.nk'));
  await done('submit', '-c', 'brief', 'x');
  const remove = ['channel', 'remove', '-c', 'brief'];
  expect(await here(...remove)).toMatchObject({
    exitCode: 2,
    stderr: expect.stringMatching(/2 blocks of brief will be deleted on .* Add --yes/),
  });
  expect(await done(...remove, '--dry-run')).toMatch(/would be removed/);

  const { orderers } = JSON.parse(readFileSync(join(dir, 'cluster.json'), 'utf8'));
  const { name } = orderers[1];
  await done('stop', name, '--force');
  const waiting = await here(...remove, '--yes', ...shortTimeout);
  expect(waiting).toMatchObject({
    exitCode: 4,
    stderr: expect.stringMatching(new RegExp(`${name} does not know about the removal yet`)),
  });
  expect(await here('submit', '-c', 'brief', 'y')).toMatchObject({
    exitCode: 1,
    stderr: expect.stringMatching(/removed/),
  });
  await done('fetch', '1', '-c', 'brief');
  await done('start', name);
  expect(await done(...remove)).toMatch(/brief is removed; .* deleted its blocks/);
  expect(await done(...remove)).toMatch(/brief is removed/);
  await done(...create, '--skip-removed');
  expect(await done('channel', 'list')).not.toContain('brief');

  await done(...create);
  expect(JSON.parse(await done('submit', '-c', 'brief', 'z', '--json'))).toMatchObject({
    block: 1,
  });
  await done(...remove, '--yes');
});

step('a channel that was removed does not return when the cluster restarts', async () => {
  await done('down');
  const directoryOfAll = join(directory.path, 'definitions');
  mkdirSync(directoryOfAll);
  for (const name of ['mychannel', 'brief']) {
    writeFileSync(join(directoryOfAll, `${name}.yaml`), `channel: ${name}\n`);
  }
  const up = await cairnHere(['up', '--detach', '--dir', dir, '--channels-dir', directoryOfAll]);
  expect(up.exitCode, up.stderr).toBe(0);
  expect(up.stdout + up.stderr).not.toContain('brief');
  expect(await done('channel', 'list')).not.toContain('brief');
});

step(
  'a channel that is created by "up" while other orderers are running is also checked by doctor',
  async () => {
    const later = join(directory.path, 'later');
    mkdirSync(later);
    writeFileSync(join(later, 'later.yaml'), 'channel: later\nmembers: [orderer2]\n');
    await done('stop', 'orderer3', '--force');
    const up = await cairnHere(['up', '--detach', '--dir', dir, '--channels-dir', later]);
    expect(up.exitCode, up.stderr).toBe(0);
    const { findings } = JSON.parse((await here('doctor', '--json')).stdout);
    expect(findings).toContainEqual(
      expect.objectContaining({ check: 'channel', subject: 'later' }),
    );
    await done('channel', 'remove', '-c', 'later', '--yes');
  },
);

step(
  'an orderer rotates its key while its channels keep ordering, and keeps its blocks',
  async () => {
    const { orderers } = JSON.parse(readFileSync(join(dir, 'cluster.json'), 'utf8'));
    const [{ name }] = orderers;
    const keyNow = () => publicKeyOf(join(dir, 'keys', `${name}.signing.nk`));
    const before = keyNow();
    const submissions = ['submit', '-c', 'mychannel', '--id'];
    const rotation = done('orderer', 'rotate-key', name);
    for (let at = 0; at < 10; at++) await done(...submissions, `rotation-${at}`, 'x');
    expect(await rotation).toContain(keyNow());
    expect(keyNow()).not.toBe(before);
    expect(await statusNow()).toMatchObject({ problems: [] });
    expect(await done('verify', '-c', 'mychannel')).toMatch(/✓/);
    expect(await here('up', '--detach')).toMatchObject({ exitCode: 0 });
  },
);

step('the steps have run every documented command that changes a channel', () => {
  const pages = [
    'operations/maintain.md',
    'getting-started.md',
    'operations/deploy.md',
    'reference/cli.md',
  ].map((page) => readFileSync(join(checkout, 'docs', page), 'utf8'));
  const table = pages[0]?.match(/^\| [^|]+ \| `cairn [^`]+`/gm) ?? [];
  const examples = pages
    .flatMap(shellCommandsIn)
    // Skip the commands for machines, which test/deploy runs.
    .filter((command) => !command.includes('--machine'))
    .filter((command) => /^cairn (admin|channel|member|orderer (add|remove)) .*$/.test(command));
  const shown = [...table.map((row) => row.replace(/.*`cairn ([^`]+)`/, '$1')), ...examples];
  expect(shown).not.toEqual([]);
  const neverRun = shown.filter((command) => {
    const words = command.replace(/^cairn | >.*/g, '').split(' ');
    // Ignore the example's names and values.
    const parts = words.filter(
      (word, at) => /^(--)?[a-z]+(-[a-z]+)*$/.test(word) && !/^-[cf]$/.test(words[at - 1] ?? ''),
    );
    return !commandsRun.some((each) => parts.every((part) => each.includes(part)));
  });
  expect(neverRun).toEqual([]);
});
