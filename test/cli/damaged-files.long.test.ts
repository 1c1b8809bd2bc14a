/**
 * Empties, zero-fills and deletes each file that a command writes, and fills the disk during each
 * write. The next command must either work or report the damaged file, and nobody may gain
 * additional access.
 */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { basename, join } from 'node:path';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import {
  type CommandResult,
  cairnHere,
  cairnProgram,
  environmentWithoutSettings,
} from '../support/command.ts';
import { damages, withFailingSync, withFullDisk } from '../support/file-faults.ts';
import { temporaryFolder } from '../support/folder.ts';
import { until } from '../support/until.ts';
import {
  anyFreePorts,
  commandsIn,
  isAlive,
  type LocalCluster,
  startLocalCluster,
} from './support.ts';

const channel = ['-c', 'mychannel'];
let cluster: LocalCluster;

beforeAll(async () => {
  cluster = await startLocalCluster(1);
  const { done } = commandsIn(cluster.dir);
  await done('submit', ...channel, '--id', 'payment-17', 'hello');
  await done('channel', 'info', ...channel, '--state');
  for (const name of ['billing', 'shop']) await done('user', 'add', name);
  for (const name of ['web', 'app']) await done('user', 'add', name, '--http');
  return () => cluster.close();
}, 180_000);

const filesIn = (directory: string): string[] =>
  fs
    .readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((name) => !/^(data|logs|run|lock)\b/.test(name))
    .filter((name) => fs.statSync(join(directory, name)).isFile());

const textOf = (path: string): string =>
  fs.existsSync(path) ? fs.readFileSync(path, 'latin1') : '';

function expectWorksOrNames(file: string, { exitCode, stderr }: CommandResult, what: string): void {
  if (exitCode !== 0) expect(stderr, what).toContain(basename(file));
}

/** Copies the cluster directory without its processes and data. Nothing is started from the copy. */
function stoppedCopy() {
  const dir = join(temporaryFolder(), 'cluster');
  const filter = (path: string): boolean => !/\/(data|run|lock)$/.test(path);
  fs.cpSync(cluster.dir, dir, { recursive: true, filter });
  return { dir, ...commandsIn(dir) };
}

describe.each(damages)('when a file is %s,', (_, damage) => {
  test('init works or reports the file, grants no access, and does not replace it silently', async () => {
    for (const file of filesIn(cluster.dir)) {
      const { dir, here } = stoppedCopy();
      damage(join(dir, file));
      const damaged = textOf(join(dir, file));
      const result = await here('init', '--orderers', '1', ...anyFreePorts);
      expectWorksOrNames(file, result, file);
      const isReplaced = textOf(join(dir, file)) !== damaged;
      if (isReplaced && /\.(nk|key|password)$/.test(file)) expect(result.stderr).toContain(file);
      expect(textOf(join(dir, 'http-users.json')), file).not.toContain('"tokensRequired": false');
      const administrators = textOf(join(dir, 'keys/administrators.pub'));
      if (file === 'keys/administrators.pub' && result.exitCode !== 0) continue;
      expect(administrators, file).toBe(textOf(join(cluster.dir, 'keys/administrators.pub')));
    }
  }, 300_000);

  test('a user can still be removed', async () => {
    for (const file of filesIn(cluster.dir)) {
      const { dir, here } = stoppedCopy();
      damage(join(dir, file));
      expect(await here('user', 'remove', 'billing'), file).toMatchObject({ exitCode: 0 });
      const { exitCode } = await here('user', 'remove', 'web');
      // While the list of REST API users is damaged, orderers reject every token, so the user has
      // no access even if the removal fails.
      if (file !== 'http-users.json') expect(exitCode, file).toBe(0);
      for (const list of [
        'users.json',
        'http-users.json',
        'nats/users.conf',
        'nats/permissions.tsv',
        'nats/nats-server.conf',
      ]) {
        expect(textOf(join(dir, list)), file).not.toMatch(/(^|[" ])(billing|web)\b/m);
      }
      expect(textOf(join(dir, 'nats/nats-server.conf')), file).toContain('# shop');
    }
  }, 300_000);

  test("adding a user again reports the user's damaged key or token", async () => {
    for (const file of ['billing.nk', 'billing.signing.nk', 'web.token']) {
      const { dir, here } = stoppedCopy();
      damage(join(dir, 'keys', file));
      const user = file === 'web.token' ? ['web', '--http'] : ['billing'];
      expect((await here('user', 'add', ...user)).stderr).toContain(file);
    }
  });

  test('init reports a damaged console key or administrator signing seed', async () => {
    for (const file of ['console.key', 'admin.signing.nk']) {
      const { dir, here } = stoppedCopy();
      damage(join(dir, 'keys', file));
      expect((await here('init', ...anyFreePorts)).stderr).toContain(file);
    }
  });

  test('the archiver repairs or reports the damaged archive file', async () => {
    const archive = temporaryFolder();
    const words = ['archive', ...channel, '--to', archive, '--once', '--check'];
    expect(await cluster.run(words)).toMatchObject({ exitCode: 0 });
    for (const file of filesIn(archive)) {
      const intact = fs.readFileSync(join(archive, file));
      damage(join(archive, file));
      const result = await cluster.run(words);
      expectWorksOrNames(file, result, file);
      if (file === 'place') expect(result.stderr).toContain('place was missing or empty');
      if (result.exitCode === 0) expect(textOf(join(archive, file)), file).toMatch(/[^\0]/);
      fs.writeFileSync(join(archive, file), intact);
    }
  });

  test('a witness never switches to another key', async () => {
    const data = temporaryFolder();
    await runWitness(data);
    const vkey = textOf(join(data, 'witness.vkey'));
    for (const file of filesIn(data)) {
      const copy = temporaryFolder();
      fs.cpSync(data, copy, { recursive: true });
      damage(join(copy, file));
      const damaged = textOf(join(copy, file));
      const result = await runWitness(copy);
      expectWorksOrNames(file, result, file);
      if (result.exitCode === 0) expect(textOf(join(copy, 'witness.vkey'))).toBe(vkey);
      else expect(textOf(join(copy, file))).toBe(damaged);
    }
  });

  test('a key rotation reports its damaged journal, and replaces no key', async () => {
    const key = join(cluster.dir, 'keys/orderer1.signing.nk');
    const before = textOf(key);
    for (const [file, target] of [
      ['orderer1.rotation.json', 'orderer1'],
      ['rotations.json', '--all'],
    ] as const) {
      const journal = join(cluster.dir, 'keys', file);
      fs.writeFileSync(journal, '{"first":null,"left":["orderer1"]}\n');
      damage(journal);
      const { exitCode, stderr } = await cluster.run(['orderer', 'rotate-key', target]);
      // Without a journal, a new rotation begins, and is rejected because there is only one voter.
      expect(stderr).toContain(fs.existsSync(journal) ? file : 'is the only voter');
      expect([exitCode === 0, textOf(key)]).toEqual([false, before]);
      fs.rmSync(journal, { force: true });
    }
  });

  test('restore reports the damaged file in a backup', async () => {
    const { done, here } = commandsIn(cluster.dir);
    const { path } = JSON.parse(await done('orderer', 'backup', 'orderer1', '--json'));
    damage(join(path, 'data.mdb'));
    const result = await here('orderer', 'restore', path, '--to', temporaryFolder());
    expect(result).toMatchObject({ exitCode: 1, stderr: expect.stringContaining('data.mdb') });
  });
});

/** Runs a witness until it has a state file or exits. */
async function runWitness(data: string): Promise<CommandResult> {
  const stop = new AbortController();
  const genesis = join(cluster.dir, 'channels/mychannel.genesis');
  const words = ['witness', '--genesis', genesis, '--data', data, '--port', '0'];
  const running = cairnHere([...words, '--dir', cluster.dir], { signal: stop.signal });
  void running.then(() => stop.abort());
  const hasState = () => filesIn(data).some((name) => name.endsWith('.json'));
  await until('the witness has signed', () => stop.signal.aborted || hasState(), 60_000);
  stop.abort();
  return await running;
}

describe('a full disk', () => {
  const named = {
    exitCode: 1,
    stderr: expect.stringMatching(/Cannot write \/.*: the disk is full/),
  };

  test.each([
    'init --orderers 1 --nats-port 0 --http-port 0 --operations-port 0',
    'user add audit',
    'user add audit --http',
    'user remove billing',
    'user remove web',
    'orderer add orderer2',
  ])('during "%s" is reported, and the command can be repeated', async (command) => {
    const words = command.split(' ');
    for (let at = 1; ; at++) {
      const { dir, here, done } = stoppedCopy();
      if (words[0] === 'init') fs.rmSync(dir, { recursive: true });
      const result = await withFullDisk(at, () => here(...words));
      if (result === null) return expect(at).toBeGreaterThan(1);
      expect(result, `write ${at}`).toMatchObject(named);
      expect(filesIn(dir).filter((name) => name.endsWith('.tmp'))).toEqual([]);
      await done('user', 'list');
      // If the failed command had already recorded the removal as pending, "user list" has
      // completed it, and repeating the removal exits with 3.
      const { exitCode, stderr } = await here(...words);
      expect(words[1] === 'remove' ? [0, 3] : [0], stderr).toContain(exitCode);
      const users = await done('user', 'list');
      if (words[0] !== 'init') expect(users).toMatch(/app[\s\S]*shop/);
      if (words[1] === 'remove') expect(users).not.toContain(words[2]);
    }
  });

  test.each([
    'fetch 1 -c mychannel --out',
    'prove payment-17 -c mychannel --out',
    'channel freeze -c mychannel --out',
    'archive -c mychannel --once --to',
  ])('during "%s" is reported, and leaves no partial output', async (command) => {
    for (let at = 1; ; at++) {
      const folder = temporaryFolder();
      const words = [...command.split(' '), join(folder, 'output')];
      const result = await withFullDisk(at, () => cluster.run(words));
      if (result === null) return expect(at).toBeGreaterThan(1);
      expect(result, `write ${at}`).toMatchObject(named);
      expect(filesIn(folder).filter((name) => /^output$|\.(tmp|part)$/.test(name))).toEqual([]);
      expect(await cluster.run(words)).toMatchObject({ exitCode: 0 });
    }
  });

  test.each([1, 2])('during write %i of a new witness is reported', async (at) => {
    const data = temporaryFolder();
    expect(await withFullDisk(at, () => runWitness(data))).toMatchObject(named);
    expect(await runWitness(data)).toMatchObject({ exitCode: 0 });
  });

  const canMount =
    spawnSync('unshare', ['-m', 'mount', '-t', 'tmpfs', 'none', '/mnt']).status === 0;

  test.skipIf(!canMount)('on a real file system leaves the list of REST API users intact', () => {
    const { dir } = stoppedCopy();
    const script = `mount -t tmpfs -o size=1m none "$1" && cd "$1" || exit
      for pages in 1 2 3 4; do
        rm -rf ./*; cp -a "$2" cluster; cat /dev/zero >filler; truncate -s -$((pages * 4096)) filler
        "$3" "$4" user add audit --http --channels "$(seq -s, -f channel-%g 200)" --dir cluster >&2
        "$3" -e 'require("./cluster/http-users.json")' && echo intact
      done`;
    const parameters = [temporaryFolder(), dir, process.execPath, cairnProgram];
    const { stdout, stderr } = spawnSync('unshare', [
      '-m',
      'sh',
      '-c',
      script,
      'sh',
      ...parameters,
    ]);
    expect(`${stderr}`).toContain('http-users.json.next: the disk is full');
    expect(`${stdout}`).toBe('intact\n'.repeat(4));
  });

  /** Runs a script in a small file system of its own. `fill N` leaves N pages free. */
  function onSmallDisk(script: string, ...parameters: string[]) {
    const prelude = `mount -t tmpfs -o size=64m none "$1" && cd "$1" || exit
      node=$2 program=$3; shift 3
      cairn() { "$node" "$program" "$@"; }
      fill() { cat /dev/zero >filler 2>/dev/null; truncate -s -$(($1 * 4096)) filler; }`;
    const words = [temporaryFolder(), process.execPath, cairnProgram, ...parameters];
    const options = { encoding: 'utf8', env: environmentWithoutSettings() } as const;
    return spawnSync(
      'unshare',
      ['-m', 'sh', '-c', `${prelude}\n${script}`, 'sh', ...words],
      options,
    );
  }

  test.skipIf(!canMount)('on a real file system does not prevent the removal of a user', () => {
    const script = `cp -a "$1" cluster; fill 0
      for name in billing web; do cairn user remove $name --dir cluster >&2 || exit; done
      cairn user list --dir cluster && cat cluster/nats/*.conf`;
    const { status, stdout, stderr } = onSmallDisk(script, stoppedCopy().dir);
    expect(status, stderr).toBe(0);
    expect(stdout).toMatch(/app[\s\S]*shop[\s\S]*# shop[\s\S]*# shop/);
    expect(stdout).not.toMatch(/\b(billing|web)\b/);
  });

  test.skipIf(!canMount)('during a backup or restore is reported, and loses no data', () => {
    const script = `fill 3
      cairn orderer backup orderer1 --to backups --dir "$1" || echo backup failed
      ls backups
      rm filler; cairn orderer backup orderer1 --to backups --dir "$1" >/dev/null || exit
      backup=$(ls -d backups/*)
      cairn orderer restore $backup --to data --dir "$1" >/dev/null || exit
      before=$(cksum data/data.mdb); fill 3
      cairn orderer restore $backup --to data --force --dir "$1" || echo restore failed
      [ "$before" = "$(cksum data/data.mdb)" ] && ! ls data | grep part && echo intact`;
    const { stdout, stderr } = onSmallDisk(script, cluster.dir);
    expect(stdout, stderr).toBe('backup failed\nrestore failed\nintact\n');
    expect(stderr).toMatch(
      /backups\S*data\.mdb: the disk is full[\s\S]*Cannot (lock|write) .*disk is full/,
    );
  });

  test.skipIf(!canMount)('does not prevent a backup to another volume', () => {
    // The disk is left with the reserve of 64 MiB plus 4 MB, and the ledger has 6 MB.
    const script = `mount -o remount,size=128m "$PWD" || exit
      trap 'cairn down --dir cluster >&2' EXIT
      cairn up --detach --orderers 1 --dir cluster ${anyFreePorts.join(' ')} >&2 || exit
      seq -f %0100000g 60 | cairn submit -c mychannel --lines - --dir cluster >/dev/null || exit
      fill 17384
      cairn orderer backup orderer1 --dir cluster || echo rejected
      cairn orderer backup orderer1 --to "$1" --dir cluster >&2 || exit
      cairn verify --data "$1"/* --dir cluster >&2 && echo verified`;
    const { stdout, stderr } = onSmallDisk(script, temporaryFolder());
    expect(stdout, stderr).toBe('rejected\nverified\n');
    expect(stderr).toContain('There is no room for a backup');
  });
});

type Fault = (work: () => Promise<CommandResult>) => Promise<CommandResult | null>;

test.each<[string, number, Fault]>([
  ['the disk is full', 0, (work) => withFullDisk(1, work, { canOverwrite: true })],
  ['no file can be synced', 1, (work) => withFailingSync('file', work)],
  ['no directory can be synced', 1, (work) => withFailingSync('directory', work)],
])('a user loses access if %s, and the command exits with %i', async (_, exitCode, withFault) => {
  const { done, here } = commandsIn(cluster.dir);
  await done('user', 'add', 'leaver');
  await done('user', 'add', 'caller', '--http');
  const seed = join(temporaryFolder(), 'leaver.nk');
  fs.copyFileSync(join(cluster.dir, 'keys/leaver.nk'), seed);
  const headers = {
    Authorization: `Bearer ${textOf(join(cluster.dir, 'keys/caller.token')).trim()}`,
  };
  const url = `${cluster.clusterJson().orderers[0]!.http}/v1/channels`;
  await expect.poll(async () => (await fetch(url, { headers })).status).toBe(200);
  for (const name of ['leaver', 'caller']) {
    const stderr = exitCode === 0 ? '' : expect.stringMatching(/EIO.*removal is incomplete/);
    expect(await withFault(() => here('user', 'remove', name))).toMatchObject({ exitCode, stderr });
  }
  const words = ['submit', ...channel, '--user', 'leaver', '--nkey', seed, 'hello'];
  expect((await cluster.run(words)).stderr).toContain('refuses this login');
  await expect.poll(async () => (await fetch(url, { headers })).status).toBe(401);
  expect(await done('user', 'list')).not.toMatch(/leaver|caller/);
});

test('init adds a route password to a cluster directory from release 0.5 without a warning', async () => {
  const { dir, here } = stoppedCopy();
  const configuration = join(dir, 'nats/nats-server.conf');
  const header = '# Written by "cairn init" and "cairn up"; changes are lost.';
  fs.writeFileSync(configuration, textOf(configuration).replace(/^.*/, header));
  fs.rmSync(join(dir, 'nats/route.password'));
  expect((await here('init', ...anyFreePorts)).stderr).not.toContain('route.password');
  fs.rmSync(join(dir, 'nats/route.password'));
  expect((await here('init', ...anyFreePorts)).stderr).toContain('route.password was missing');
});

test('a rewritten file keeps its mode', async () => {
  const { dir, done } = stoppedCopy();
  const files = ['orderers/orderer1.yaml', 'users.json', 'cluster.json'].map((name) =>
    join(dir, name),
  );
  for (const path of files) fs.chmodSync(path, 0o600);
  await done('init', ...anyFreePorts);
  await done('user', 'add', 'audit');
  expect(files.map((path) => fs.statSync(path).mode & 0o777)).toEqual([0o600, 0o600, 0o600]);
});

describe.runIf(process.getuid?.() === 0)("root, in another user's data directory,", () => {
  const NOBODY = 65_534;
  let backup: string;
  beforeAll(async () => {
    const output = await commandsIn(cluster.dir).done('orderer', 'backup', 'orderer1', '--json');
    backup = JSON.parse(output).path;
  });

  function prepare() {
    const folder = temporaryFolder();
    const unfinished = '2026-01-01T00-00-00.000Z.part';
    const [data, secret] = [join(folder, 'data'), join(folder, 'private', unfinished, 'data.mdb')];
    fs.cpSync(backup, data, { recursive: true });
    for (const path of [join(data, 'lock'), join(secret, '..')])
      fs.mkdirSync(path, { recursive: true, mode: 0o700 });
    spawnSync('chown', ['-R', `${NOBODY}:${NOBODY}`, data]);
    fs.writeFileSync(secret, 'private');
    onTestFinished(() => {
      expect([textOf(secret), fs.statSync(secret).uid]).toEqual(['private', 0]);
      expect(fs.readdirSync(join(folder, 'private'))).toEqual([unfinished]);
    });
    return { folder, data, secret };
  }

  const commandsOn = (data: string) => [
    ['verify', '--data', data],
    ['orderer', 'downgrade', data],
    ['orderer', 'restore', backup, '--to', data, '--force'],
  ];

  test.each(['data.mdb', 'lock.mdb', 'lock', 'lock/lock.mdb', 'lock/data.mdb', 'open'])(
    'does not follow a link at %s',
    async (name) => {
      const { folder, data, secret } = prepare();
      fs.rmSync(join(data, name), { recursive: true, force: true });
      fs.symlinkSync(name === 'lock' ? join(folder, 'private') : secret, join(data, name));
      const results: string[] = [];
      for (const words of commandsOn(data)) results.push((await cluster.run(words)).stderr);
      expect(results[1]).toContain(`${name} is a link`);
    },
  );

  test('works through a link to the directory, and changes the owner only of files that it creates', async () => {
    const { folder, data } = prepare();
    fs.symlinkSync(join(folder, 'private'), join(data, 'backups'));
    fs.writeFileSync(join(data, 'notes'), 'of root');
    fs.symlinkSync(data, join(folder, 'link'));
    const before = fs.statSync(join(data, 'data.mdb')).ctimeMs;
    for (const words of commandsOn(join(folder, 'link'))) {
      expect(await cluster.run(words)).toMatchObject({ exitCode: 0 });
      if (words[0] === 'verify') expect(fs.statSync(join(data, 'data.mdb')).ctimeMs).toBe(before);
    }
    const ofRoot = spawnSync('find', ['.', '-uid', '0'], { cwd: data, encoding: 'utf8' }).stdout;
    expect(ofRoot.trim().split('\n').sort()).toEqual(['./backups', './notes']);
  });
});

test.each(damages)(
  'a removed user loses access if the NATS process record is %s',
  async (_, damage) => {
    const { done } = commandsIn(cluster.dir);
    const record = join(cluster.dir, 'run/nats-server.json');
    const intact = fs.readFileSync(record);
    onTestFinished(() => fs.writeFileSync(record, intact));
    await done('user', 'add', 'leaver');
    const seed = join(temporaryFolder(), 'leaver.nk');
    fs.copyFileSync(join(cluster.dir, 'keys/leaver.nk'), seed);
    damage(record);
    await done('user', 'remove', 'leaver');
    const words = ['submit', ...channel, '--user', 'leaver', '--nkey', seed, 'hello'];
    expect((await cluster.run(words)).stderr).toContain('refuses this login');
  },
);

test.runIf(process.getuid?.() === 0)(
  'a command that runs as root does not follow a symbolic link that another user owns',
  async () => {
    const [secret, shared] = [join(temporaryFolder(), 'secret'), temporaryFolder()];
    const link = join(shared, 'input');
    fs.writeFileSync(secret, 'secret\n');
    fs.chmodSync(shared, 0o777);
    fs.symlinkSync(secret, link);
    const submit = ['submit', ...channel, '--lines', link];
    // Kubernetes mounts files as root's links in a directory that everyone can write to.
    expect(await cluster.run(submit)).toMatchObject({ exitCode: 0 });
    fs.lchownSync(link, 65_534, 65_534);
    for (const words of [
      submit,
      ['verify', '--receipt', link],
      ['orderer', '--config', link],
      ['status', '--nkey', link],
      ['status', '--tls-ca-file', link],
    ]) {
      expect((await cluster.run(words)).stderr, `${words}`).toContain('root does not follow it');
    }
    fs.chownSync(secret, 65_534, 65_534);
    expect(await cluster.run(submit)).toMatchObject({ exitCode: 0 });
  },
);

// This test stops the cluster, so it comes last.
test('down stops the processes whose records were deleted', async () => {
  const run = join(cluster.dir, 'run');
  const records = fs.readdirSync(run).filter((name) => name.endsWith('.json'));
  const pids = records.map((name) => JSON.parse(textOf(join(run, name))).pid);
  for (const name of records) fs.rmSync(join(run, name));
  const { stdout } = await cluster.run(['down']);
  expect(stdout).toBe('console stopped\norderer1 stopped\nnats-server stopped\n');
  expect(pids.filter(isAlive)).toEqual([]);
});
