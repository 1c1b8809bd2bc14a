/** Runs the commands for a local cluster against real processes, as a user would. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { run, terminalOn } from '@cairn/cli';
import { connect, nkeyAuthenticator } from 'nats';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { cairn, cairnHere, cairnProgram, shortTimeout } from '../support/command.ts';
import { until } from '../support/until.ts';
import { isAlive, type LocalCluster, startLocalCluster } from './support.ts';

let cluster: LocalCluster;

beforeAll(async () => {
  cluster = await startLocalCluster(3);
}, 90_000);
afterAll(() => cluster?.close(), 60_000);

async function json(words: readonly string[]) {
  const { stdout, stderr, exitCode } = await cluster.run([...words, '--json']);
  expect(stderr, stdout).toBe('');
  expect(exitCode).toBe(0);
  return JSON.parse(stdout);
}

async function leaderOf(channel: string): Promise<string> {
  const status = await json(['status', '-c', channel]);
  return status.channels[0].leader;
}

describe('a running cluster', () => {
  test('is described completely in cluster.json', async () => {
    const { nats, creds, orderers, channels } = cluster.clusterJson();
    expect(nats).toMatch(/^nats:\/\/127\.0\.0\.1:\d+$/);
    expect(creds).toBe(join(cluster.dir, 'keys', 'client.nk'));
    expect(channels).toEqual(['audit', 'mychannel']);
    expect(orderers.map(({ name }) => name)).toEqual(['orderer1', 'orderer2', 'orderer3']);
    for (const orderer of orderers) {
      expect(isAlive(orderer.pid)).toBe(true);
      expect(orderer.http).toMatch(/^http:\/\/127\.0\.0\.1:\d+$/);
      expect(readdirSync(orderer.data)).not.toHaveLength(0);
      const log = () => readFileSync(orderer.log, 'utf8');
      await until('its log tells of the channel', () =>
        log().includes('became follower at term 1'),
      );
    }
  });

  test('starts a new log file when the old one is moved away', async () => {
    const { log, pid } = cluster.clusterJson().orderers[0]!;
    renameSync(log, `${log}.old`);
    process.kill(pid!, 'SIGHUP');
    await until('there is a new log file', () => existsSync(log) && statSync(log).size > 0);
  });

  test('passes every check of doctor', async () => {
    const { ok, findings: all } = await json(['doctor']);
    // The read-ahead depends on the machine that runs the test.
    const findings = all.filter(({ check }: { check: string }) => check !== 'read-ahead');
    expect(findings.filter(({ state }: { state: string }) => state !== 'ok')).toEqual([]);
    expect(ok).toBe(true);
    const checks = new Set(findings.map(({ check }: { check: string }) => check));
    expect([...checks].sort()).toEqual([
      ...['channel', 'clocks', 'configuration', 'data', 'disk', 'keys', 'login'],
      ...['nats', 'nats-program', 'node', 'permissions', 'readiness'],
    ]);
    const { stdout } = await cluster.run(['doctor']);
    const warnings = all.length - findings.length;
    const summary = warnings === 0 ? 'No problems found.' : `0 problems, ${warnings} warnings.`;
    expect(stdout.split('\n').slice(-2)).toEqual([summary, '']);
  });

  test('has a status of exactly the documented shape', async () => {
    const status = await json(['status']);
    expect(Object.keys(status)).toEqual(['nats', 'orderers', 'channels']);
    // Growth is reported only after an hour.
    const disk = { roomBytes: expect.any(Number), bytesPerDay: null, daysLeft: null };
    expect(status.orderers).toEqual(
      ['orderer1', 'orderer2', 'orderer3'].map((name) => ({
        name,
        up: true,
        natsServer: 'cairn-local',
        disk,
      })),
    );
    const [channel] = status.channels;
    expect(Object.keys(channel)).toEqual([
      ...['channel', 'channelId', 'leader', 'term', 'height', 'newestTimestampMs'],
      'certifiedHeight',
      ...['voters', 'up', 'quorum', 'members', 'verdict', 'cause', 'failuresTolerated', 'problems'],
    ]);
    expect(channel).toMatchObject({ voters: 3, up: 3, quorum: 2, problems: [] });
    const [member] = channel.members;
    expect(Object.keys(member)).toEqual(['name', 'id', 'role', 'state', 'term', 'height', 'lag']);
    expect(channel.members.map(({ state }: { state: string }) => state).sort()).toEqual([
      'follower',
      'follower',
      'leader',
    ]);
  });

  test('reports that it is already running when "up" is repeated', async () => {
    const again = await cluster.run(['up']);
    expect(again.exitCode).toBe(0);
    expect(again.stderr).toContain('is already up');
    const init = await cluster.run(['init']);
    expect(init.exitCode).toBe(1);
    expect(init.stderr).toContain('is running');
  });

  test('rejects "up" with a different number of orderers', async () => {
    const { exitCode, stderr } = await cluster.run(['up', '--detach', '--orderers', '7']);
    expect(exitCode).toBe(1);
    expect(stderr).toMatch(/is running with \d orderers\. Stop it with "cairn down --dir /);
  });

  test("serves a plain NATS client that has its user's seed and inbox prefix", async () => {
    const { nats, creds } = cluster.clusterJson();
    const seed = new TextEncoder().encode(readFileSync(creds, 'utf8').trim());
    const connection = await connect({
      servers: nats,
      authenticator: nkeyAuthenticator(seed),
      inboxPrefix: '_INBOX.client',
    });
    try {
      const reply = await connection.request('cairn.mychannel.submit', 'hello', { timeout: 5000 });
      expect(reply.json()).toMatchObject({ status: 200, channel: 'mychannel' });
      const denied: string[] = [];
      void (async () => {
        for await (const status of connection.status()) denied.push(String(status.data));
      })();
      connection.publish('cairn.mychannel.raft.orderer1.orderer2', 'x');
      connection.subscribe('_INBOX.*.*.*', { callback: () => {} });
      connection.subscribe('cairn.*.raft.>', { callback: () => {} });
      await connection.flush();
      await expect.poll(() => denied.length).toBe(3);
    } finally {
      await connection.close();
    }
  });
});

test('produces a transaction proof that anyone with block 0 can verify offline', async () => {
  const path = (name: string): string => join(cluster.dir, name);
  const [proof, genesis] = [path('order.tlog-proof'), path('mychannel.genesis')];
  const { block } = await json(['submit', '-c', 'mychannel', 'pay 5', '--id', 'proved-1']);
  await cluster.run(['prove', 'proved-1', '-c', 'mychannel', '--out', proof]);
  await cluster.run(['fetch', '0', '-c', 'mychannel', '--out', genesis]);
  const offline = ['--proof', proof, '--genesis', genesis];
  const { exitCode, stdout } = await cairnHere(['verify', ...offline]);
  expect([exitCode, stdout]).toEqual([
    0,
    expect.stringContaining(`of block ${block} of mychannel`),
  ]);
  const all = await cairnHere(['verify', ...offline, '--signatures', '4', '--json']);
  expect([all.exitCode, all.stderr]).toEqual([5, expect.stringContaining('of the 3 voters')]);

  writeFileSync(proof, readFileSync(proof, 'utf8').replace(/index .*/, 'index 0'));
  const damaged = await cairnHere(['verify', ...offline]);
  expect([damaged.exitCode, damaged.stderr]).toEqual([
    5,
    expect.stringMatching(/specifies block 0/),
  ]);
  const unknown = await cluster.run(['prove', 'nothing', '-c', 'mychannel']);
  expect(unknown.exitCode).toBe(3);
  const policy = await cluster.run(['channel', 'info', '-c', 'mychannel', '--policy']);
  expect(policy.stdout).toMatch(/^group voters 2( cairn\/orderer[123]){3}\nquorum voters$/m);
  const evidence = await cairnHere(['verify', '--evidence', proof]);
  expect([evidence.exitCode, evidence.stderr]).toEqual([2, expect.stringMatching(/evidence/)]);
});

describe('a user that is added while the cluster runs', () => {
  test('can submit immediately, and can read only its own inbox', async () => {
    const { place, seedFile } = await json(['user', 'add', 'billing']);
    expect(place).toBe('running');
    expect(await json(['submit', '-c', 'mychannel', 'x', '--user', 'billing'])).toMatchObject({
      status: 200,
    });
    const byKey = await json(['submit', '-c', 'mychannel', 'x', '--nkey', seedFile]);
    expect(byKey).toMatchObject({ status: 200 });
    const connection = await connect({
      servers: cluster.clusterJson().nats,
      authenticator: nkeyAuthenticator(Buffer.from(readFileSync(seedFile, 'utf8').trim())),
      inboxPrefix: '_INBOX.billing',
    });
    const denied: string[] = [];
    void (async () => {
      for await (const status of connection.status()) denied.push(String(status.data));
    })();
    connection.publish('cairn.mychannel.submit.any.client', 'x');
    for (const inbox of ['_INBOX.client.>', '_INBOX.*.*.*', '_INBOX.>']) {
      connection.subscribe(inbox, { callback: () => {} });
    }
    await connection.flush();
    await expect.poll(() => denied.length).toBe(4);
    await connection.close();
  });

  test('does not disrupt existing connections', async () => {
    const { nats, creds } = cluster.clusterJson();
    const seed = Buffer.from(readFileSync(creds, 'utf8').trim());
    const connection = await connect({ servers: nats, authenticator: nkeyAuthenticator(seed) });
    const events: string[] = [];
    void (async () => {
      for await (const { type } of connection.status()) events.push(type);
    })();
    await json(['user', 'add', 'reporting']);
    await connection.flush();
    expect(events).toEqual([]);
    await connection.close();
  });
});

/** Returns the subjects that the NATS server denies to the user. */
async function deniedTo(
  seedFile: string,
  subjects: Readonly<Record<'publish' | 'read', string[]>>,
) {
  const connection = await connect({
    servers: cluster.clusterJson().nats,
    authenticator: nkeyAuthenticator(Buffer.from(readFileSync(seedFile, 'utf8').trim())),
  });
  const denied: string[] = [];
  void (async () => {
    for await (const { permissionContext } of connection.status()) {
      if (permissionContext !== undefined) denied.push(permissionContext.subject);
    }
  })();
  for (const subject of subjects.publish) connection.publish(subject);
  for (const subject of subjects.read) connection.subscribe(subject, { callback: () => {} });
  await connection.flush();
  await connection.flush();
  await connection.close();
  return denied;
}

describe('application users', () => {
  const ofMembers = [
    ...['cairn.mychannel.raft.orderer2.orderer1', 'cairn.heartbeat.orderer2.orderer1'],
    ...['cairn.mychannel.configure', 'cairn.admin.orderer1.drain', '_INBOX.client.x'],
  ];
  const submitting = ['cairn.mychannel.submit', 'cairn.mychannel.batch.any.NAME'];
  const reading = ['cairn.mychannel.fetch', 'cairn.mychannel.deliver.any.NAME'];
  const elsewhere = ['cairn.audit.submit', 'cairn.audit.fetch.any.NAME', '$SRV.PING'];
  const spied = ['cairn.>', 'cairn.*.submit', 'cairn.mychannel.raft.*.*', '_INBOX.>'];
  const events = ['cairn.mychannel.events', 'cairn.audit.events'];

  test.each([
    { name: 'all', flags: [], denied: [] },
    { name: 'reader', flags: ['--read-only'], denied: [...submitting, 'cairn.audit.submit'] },
    {
      name: 'one',
      flags: ['--channels', 'mychannel'],
      denied: [...elsewhere, 'cairn.audit.events'],
    },
    {
      name: 'least',
      flags: ['--read-only', '--channels', 'mychannel'],
      denied: [...submitting, ...elsewhere, 'cairn.audit.events'],
    },
  ])(
    'can do what $flags allow, but nothing that is reserved for members and administrators',
    async ({ name, flags, denied }) => {
      const { seedFile } = await json(['user', 'add', name, ...flags]);
      const own = (subjects: string[]) => subjects.map((each) => each.replace('NAME', name));
      const publish = own([...ofMembers, ...submitting, ...reading, ...elsewhere]);
      const found = await deniedTo(seedFile, { publish, read: [...spied, ...events] });
      expect(found.sort()).toEqual(own([...ofMembers, ...spied, ...denied]).sort());
    },
  );

  test('that are limited to a channel are told about permissions, not about an outage', async () => {
    const { seedFile } = await json(['user', 'add', 'limited', '--channels', 'mychannel']);
    const login = ['--nkey', seedFile, '--user', 'limited'];
    const server = [
      '--server',
      cluster.clusterJson().nats,
      '--dir',
      join(cluster.dir, 'elsewhere'),
    ];
    const remote = (...words: string[]) => cairnHere([...words, ...login, ...server]);
    const denied = { exitCode: 1, stderr: expect.stringMatching(/no permission|may not read/) };
    expect(await remote('status')).toMatchObject(denied);
    expect(await remote('channel', 'list')).toMatchObject(denied);
    expect(await remote('status', '-c', 'audit')).toMatchObject(denied);
    expect(await remote('status', '-c', 'mychannel')).toMatchObject({ exitCode: 0 });
    expect(await cluster.run(['status', '-c', 'audit', ...login])).toMatchObject(denied);
    expect((await remote('doctor')).stdout).toContain('no permission');
    expect(await json(['status', ...login])).toMatchObject({
      channels: [{ channel: 'mychannel' }],
    });
  });

  test('are disconnected immediately when they are removed, and their keys are revoked permanently', async () => {
    const { seedFile, nkey } = await json(['user', 'add', 'leaving']);
    const connection = await connect({
      servers: cluster.clusterJson().nats,
      authenticator: nkeyAuthenticator(Buffer.from(readFileSync(seedFile, 'utf8').trim())),
      reconnect: false,
    });
    const removed = await json(['user', 'remove', 'leaving']);
    expect(removed).toMatchObject({ isCutOff: true, signingKey: expect.stringMatching(/^U/) });
    const kept = join(dirname(seedFile), `${removed.signingKey}.removed.nk`);
    expect(existsSync(kept)).toBe(true);
    await connection.closed();
    expect(existsSync(seedFile)).toBe(false);
    expect((await cluster.run(['user', 'remove', 'leaving'])).exitCode).toBe(3);
    expect((await json(['user', 'add', 'leaving'])).nkey).not.toBe(nkey);
  });

  test('of the REST API have tokens that work on every orderer until they are removed', async () => {
    const bases = cluster.clusterJson().orderers.map(({ http }) => `${http}/v1/channels`);
    const statuses = (token: string | null, path = '', init: RequestInit = {}) => {
      const headers = token === null ? {} : { Authorization: `Bearer ${token}` };
      const request = (base: string) => fetch(`${base}${path}`, { ...init, headers });
      return Promise.all(bases.map(async (base) => (await request(base)).status));
    };
    expect(await statuses(null)).toEqual([200, 200, 200]);
    const { tokenFile } = await json(['user', 'add', 'web', '--http']);
    const narrow = ['--http', '--read-only', '--channels', 'mychannel'];
    const { tokenFile: narrowFile } = await json(['user', 'add', 'page', ...narrow]);
    const [token, page] = [tokenFile, narrowFile].map((path) => readFileSync(path, 'utf8').trim());
    expect(await statuses(null)).toEqual([401, 401, 401]);
    expect(await statuses(`${token}x`)).toEqual([401, 401, 401]);
    const submit = { method: 'POST', body: 'over HTTP' };
    expect(await statuses(token!, '/mychannel/transactions', submit)).toEqual([200, 200, 200]);
    expect(await statuses(page!, '/mychannel/transactions', submit)).toEqual([403, 403, 403]);
    expect(await statuses(page!, '/mychannel/blocks/newest')).toEqual([200, 200, 200]);
    expect(await statuses(page!, '/audit/blocks/newest')).toEqual([403, 403, 403]);
    expect(await statuses(page!, '/../cluster')).toEqual([403, 403, 403]);
    const listed = await fetch(bases[0]!, { headers: { Authorization: `Bearer ${page}` } });
    const { channels } = (await listed.json()) as { channels: { channel: string }[] };
    expect(channels.map(({ channel }) => channel)).toEqual(['mychannel']);

    const events = await fetch(`${bases[0]}/mychannel/events`, {
      headers: { Authorization: `Bearer ${token}` },
    });
    await json(['user', 'remove', 'web']);
    expect(await statuses(token!)).toEqual([401, 401, 401]);
    expect(await events.text()).toContain('retry:');
    const { stderr } = await cluster.run(['user', 'remove', 'page']);
    expect(stderr).toContain('"tokensRequired": false in ');
    expect(await statuses(null)).toEqual([401, 401, 401]);
  });
});

describe('submitting and reading', () => {
  test('a transaction gets a receipt, the same receipt when resubmitted, and a proof', async () => {
    const words = ['submit', '-c', 'mychannel', 'hello', '--id', 'once'];
    const receipt = await json(words);
    expect(receipt).toMatchObject({
      status: 200,
      channel: 'mychannel',
      id: 'once',
      duplicate: false,
    });
    expect(await json(words)).toEqual({ ...receipt, duplicate: true });
    const path = join(cluster.dir, 'receipt.json');
    writeFileSync(path, JSON.stringify(receipt));
    expect((await cluster.run(['verify', '--receipt', path])).exitCode).toBe(0);
    const rejectionOf = async (forged: object) => {
      const input = JSON.stringify({ ...receipt, ...forged });
      const { exitCode, stderr } = await cluster.run(['verify', '--receipt', '-'], { input });
      expect(exitCode).toBe(5);
      return stderr;
    };
    expect(await rejectionOf({ id: 'twice' })).toContain('the transaction at that place is once');
    expect(await rejectionOf({ timestampMs: 17 })).toMatch(
      /the time of block \d+ is \d+, not 17\./,
    );
    const conflict = await cluster.run(['submit', '-c', 'mychannel', 'other', '--id', 'once']);
    expect(conflict.exitCode).toBe(1);
  });

  test('standard input is submitted unchanged as one transaction', async () => {
    const words = ['submit', '-c', 'mychannel', '-', '--json'];
    const { stdout } = await cluster.run(words, { input: 'two\nlines\n' });
    const { block, index } = JSON.parse(stdout);
    const fetched = await json(['fetch', `${block}`, '-c', 'mychannel']);
    const { payload } = fetched.block.transactions[index];
    expect(Buffer.from(payload, 'base64').toString()).toBe('two\nlines\n');
  });

  test('a file yields one transaction and one receipt per line', async () => {
    const lines = Array.from({ length: 700 }, (_, i) => `line ${i}`);
    const words = ['submit', '-c', 'audit', '--lines', '-', '--json'];
    const { stdout, exitCode } = await cluster.run(words, { input: lines.join('\n') });
    expect(exitCode).toBe(0);
    const receipts = stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    expect(receipts).toHaveLength(700);
    expect(receipts.every(({ status }) => status === 200)).toBe(true);
    const people = await cluster.run(['submit', '-c', 'audit', '--lines', '-'], {
      input: 'a\nb\n',
    });
    expect(people.stdout).toMatch(
      /^2 transactions ordered in blocks? \d+( to \d+)?; 0 rejected\.\n$/,
    );
  });

  test('a transaction can be fetched by its id, with its time', async () => {
    const { block, timestampMs } = await json([
      'submit',
      '-c',
      'mychannel',
      'pay 5',
      '--id',
      'a-1',
    ]);
    const { stdout } = await cluster.run(['fetch', 'a-1', '-c', 'mychannel']);
    expect(stdout).toContain(new Date(timestampMs).toISOString());
    expect(stdout).toContain('pay 5');
    const { transaction } = await json(['fetch', 'a-1', '-c', 'mychannel']);
    expect(transaction).toMatchObject({ id: 'a-1', block, timestampMs });
  });

  test('fetching a number that is a transaction id but not a block number suggests --id', async () => {
    await json(['submit', '-c', 'mychannel', 'pay 6', '--id', '700123']);
    const { exitCode, stderr } = await cluster.run(['fetch', '700123', '-c', 'mychannel']);
    expect(exitCode).toBe(3);
    expect(stderr).toMatch(/To show it, run ".* fetch --id 700123 -c mychannel --dir .*"/);
    expect((await cluster.run(['fetch', '700124', '-c', 'mychannel'])).stderr).not.toContain(
      '--id',
    );
    const { transaction } = await json(['fetch', '--id', '700123', '-c', 'mychannel']);
    expect(transaction.id).toBe('700123');
  });

  test('a block can be fetched by number as text, JSON or raw bytes', async () => {
    const people = await cluster.run(['fetch', '0', '-c', 'mychannel']);
    expect(people.stdout).toMatch(/^Block 0 of mychannel \(configuration\)/);
    const path = join(cluster.dir, 'block-0');
    const out = await cluster.run(['fetch', 'oldest', '-c', 'mychannel', '--out', path]);
    expect(out.exitCode).toBe(0);
    const genesis = readFileSync(join(cluster.dir, 'channels', 'mychannel.genesis'));
    expect(readFileSync(path).equals(genesis)).toBe(true);
    const config = await json(['fetch', 'config', '-c', 'mychannel']);
    expect(config).toMatchObject({ status: 200, block: { number: 0, kind: 'config' } });
    const named = await json(['fetch', 'newest', '-c', 'mychannel', '--orderer', 'orderer3']);
    expect(named.block.number).toBeGreaterThan(0);
  });

  test.each(['| head -1', '| (read -r line; echo "$line")', '> >(head -1)'])(
    'follow exits when its reader has closed the pipe, without waiting for a block: %s',
    (reader) => {
      const command = `"${process.execPath}" "${cairnProgram}" follow -c audit --dir "${cluster.dir}"`;
      const script = `${command} --from newest --json ${reader}`;
      const { status, stdout } = spawnSync('bash', ['-c', script], {
        encoding: 'utf8',
        timeout: 20_000,
      });
      expect(status).toBe(0);
      expect(JSON.parse(stdout)).toMatchObject({ channel: 'audit' });
    },
  );

  test('follow exits when its parent closes the pipe', async () => {
    const words = ['follow', '-c', 'audit', '--dir', cluster.dir, '--from', 'newest', '--json'];
    const child = spawn(process.execPath, [cairnProgram, ...words], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const ended = new Promise((resolve) => child.once('exit', resolve));
    child.stdout.once('data', () => child.stdout.destroy());
    expect(await ended).toBe(0);
  });

  test('follow waits for a stalled reader, and can still be stopped', async () => {
    const words = ['-c', 'mychannel', '--dir', cluster.dir];
    const { block } = await json(['submit', '-c', 'mychannel', 'x'.repeat(200_000)]);
    for (const payload of ['x'.repeat(200_000), 'last'])
      await cairnHere(['submit', payload, ...words]);
    const follow = ['follow', '--from', `${block}`, '--count', '3', '--json', ...words];
    const stdout = Object.assign(new PassThrough(), { isTTY: false, columns: 80 });
    const terminal = terminalOn({ stdout, stderr: process.stderr, env: {} });
    const interruption = new AbortController();
    const running = run(follow, { terminal, signal: interruption.signal });
    await once(stdout, 'readable');
    // Another reader gets the same blocks in the meantime.
    expect((await cairnHere(follow)).stdout.split('\n')).toHaveLength(4);
    interruption.abort();
    expect(await running).toBe(130);
    expect((await text(stdout.end())).split('\n')).toHaveLength(2);

    // The reader of this pipe takes one byte, sends SIGTERM, and keeps the pipe open.
    const reader = 'head -c 1; kill $$; while kill -0 $$; do sleep 0.1; done';
    const script = ['-c', `exec "$@" > >(${reader})`, 'bash', process.execPath, cairnProgram];
    const child = spawn('bash', [...script, ...follow], { stdio: 'ignore' });
    expect(await once(child, 'exit')).toEqual([130, null]);
  });

  test('blocks can be followed from a number, as one JSON object per line', async () => {
    const words = ['follow', '-c', 'audit', '--from', '0', '--count', '3', '--json'];
    const { stdout, exitCode } = await cluster.run(words);
    expect(exitCode).toBe(0);
    const numbers = stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line).number);
    expect(numbers).toEqual([0, 1, 2]);
  });

  test('the chain is verified on all members', async () => {
    const audit = await json(['verify', '-c', 'audit']);
    expect(audit).toMatchObject({ channel: 'audit', findings: [] });
    expect(audit.members).toHaveLength(3);
    expect(audit.verified).toBeGreaterThan(3);
    const genesis = join(cluster.dir, 'channels', 'audit.genesis');
    expect((await cluster.run(['verify', '-c', 'audit', '--genesis', genesis])).exitCode).toBe(0);
    const wrong = join(cluster.dir, 'channels', 'mychannel.genesis');
    const other = await cluster.run(['verify', '-c', 'audit', '--genesis', wrong]);
    expect(other.exitCode).not.toBe(0);
  });

  test('bench prints a report', async () => {
    const words = ['bench', '-c', 'mychannel', '--transactions', '200', '--size', '100', '--json'];
    const { stdout, exitCode } = await cluster.run([...words, '--concurrency', '50']);
    expect(exitCode).toBe(0);
    const report = JSON.parse(stdout);
    expect(report).toMatchObject({ transactions: 200, refused: {} });
    expect(report.latencyMs.p50).toBeGreaterThan(0);
  });
});

describe('errors', () => {
  test.each([
    [
      ['fetch', '999999', '-c', 'mychannel'],
      3,
      /no block with this number yet.* Its height is \d+/,
    ],
    [['fetch', '0', '-c', 'nochannel'], 3, /nochannel/],
    [['submit', '-c', 'nochannel', 'x'], 3, /nochannel/],
    [['status', '-c', 'nochannel'], 3, /nochannel/],
    [['verify', '-c', 'nochannel'], 3, /nochannel/],
    [['follow', '-c', 'nochannel'], 3, /nochannel/],
    [['submit', '-c', 'mychannel', ''], 1, /at least one byte/],
    [['submit', '-c', 'mychannel', 'x', '--id', 'config-7'], 1, /reserved/],
    [['submit', '-c', 'mychannel', 'x', '--id', 'a b'], 1, /cannot be used/],
    [['bench', '-c', 'mychannel', '--size', '262144'], 1, /262,?144/],
    [['stop', 'orderer9'], 3, /Its orderers are orderer1, orderer2, orderer3/],
  ])('%j exits with code %i and a short message', async (words, exitCode, sentence) => {
    const result = await cluster.run(words);
    expect(result.stderr).toMatch(sentence);
    expect(result.stderr.trim().split('\n').at(-1)).toMatch(/^cairn: /);
    expect(result.stderr).not.toMatch(/\n\s+at /);
    expect(result.exitCode).toBe(exitCode);
  });

  test('an oversized transaction is rejected', async () => {
    const words = ['submit', '-c', 'audit', '-'];
    const { exitCode } = await cluster.run(words, { input: 'x'.repeat(40_000) });
    expect(exitCode).toBe(1);
  });

  test('an unreachable NATS server causes exit code 4', async () => {
    const result = await cairnHere([
      'status',
      '--server',
      'nats://127.0.0.1:1',
      '--dir',
      '/nonexistent',
      '--timeout-ms',
      '500',
    ]);
    expect(result.exitCode).toBe(4);
    expect(result.stderr).toContain('nats://127.0.0.1:1');
  });

  test('a second orderer on the same directory exits with code 4', async () => {
    const config = join(cluster.dir, 'orderers', 'orderer2.yaml');
    const result = await cairn(['orderer', '--config', config]);
    expect(result.exitCode).toBe(4);
    expect(result.stderr).toMatch(/in use/);
    expect(result.stderr.trim().split('\n')).toHaveLength(1);
  });

  test("verifying a running orderer's data exits with code 4", async () => {
    const result = await cluster.run(['verify', '--data', join(cluster.dir, 'data', 'orderer1')]);
    expect(result.exitCode).toBe(4);
  });
});

/** The only running orderer cannot know whether its blocks and settings are the latest ones. */
async function expectNoGuessesWithoutLeader(tokenFile: string): Promise<void> {
  const options = ['-c', 'mychannel', ...shortTimeout];
  const archive = join(dirname(cluster.dir), 'archive');
  const commands = [
    ...[
      ['channel', 'config', 'show'],
      ['channel', 'info'],
      ['writer', 'list'],
    ],
    ...[['fetch', 'config'], ['follow'], ['archive', '--once', '--to', archive]],
  ];
  const results = await Promise.all(commands.map((words) => cluster.run([...words, ...options])));
  for (const { exitCode, stderr } of results) {
    expect({ exitCode, stderr }).toEqual({
      exitCode: 4,
      stderr: expect.stringContaining('no leader'),
    });
    expect(stderr).not.toContain('Following');
  }
  const removal = await cluster.run(['orderer', 'remove', 'orderer1', ...shortTimeout]);
  expect(removal).toMatchObject({ exitCode: 4, stderr: expect.stringContaining('no leader') });
  expect(results[0]!.stdout).toContain('maxTransactions');
  expect(results.at(-1)!.stderr).toMatch(/Archived [1-9]/);
  const { http } = cluster.clusterJson().orderers.find(({ name }) => name === 'orderer3')!;
  const { block } = await json(['fetch', 'newest', '-c', 'mychannel', '--orderer', 'orderer3']);
  const headers = { Authorization: `Bearer ${readFileSync(tokenFile, 'utf8').trim()}` };
  const page = await fetch(`${http}/v1/channels/mychannel/blocks?from=${block.number}`, {
    headers,
  });
  expect(await page.json()).toMatchObject({ blocks: [block], next: block.number + 1 });
}

describe('leader changes', () => {
  test('a stopped leader is replaced immediately, and rejoins as a follower in the same term', async () => {
    const first = await leaderOf('mychannel');
    const before = cluster.clusterJson().orderers.find(({ name }) => name === first);
    expect(await json(['stop', first])).toEqual({ orderer: first, state: 'stopped' });
    expect(isAlive(before?.pid ?? null)).toBe(false);
    expect(cluster.clusterJson().orderers.find(({ name }) => name === first)?.pid).toBeNull();

    const [led] = (await json(['status', '-c', 'mychannel'])).channels;
    expect(led.leader).not.toBe(first);
    expect(led.leader).not.toBeNull();
    expect(led).toMatchObject({ up: 2, voters: 3 });
    const codes = led.problems.map(({ code }: { code: string }) => code);
    expect(codes).toEqual(['NO_SPARE', 'MEMBER_DOWN']);

    expect((await cluster.run(['verify', '--data', before?.data ?? ''])).exitCode).toBe(0);
    await json(['submit', '-c', 'mychannel', 'while one is down']);
    expect(await json(['start', first])).toEqual({ orderer: first, state: 'started' });
    const [after] = (await json(['status', '-c', 'mychannel'])).channels;
    expect(after).toMatchObject({ leader: led.leader, term: led.term, up: 3 });
    expect(await json(['start', first])).toMatchObject({ state: 'was already running' });
  });

  test('a killed leader is replaced, and ordering continues', async () => {
    const first = await leaderOf('mychannel');
    expect(await json(['kill', first])).toEqual({ orderer: first, state: 'killed' });
    await json(['submit', '-c', 'mychannel', 'after a kill']);
    expect(await leaderOf('mychannel')).not.toBe(first);
    await json(['start', first]);
  });

  test('data directories can be replaced in turn, and each start waits until the orderer votes', async () => {
    const lines = Array.from({ length: 300 }, (_, i) => `history ${i}`).join('\n');
    await cluster.run(['submit', '-c', 'mychannel', '--lines', '-'], { input: lines });
    for (const name of ['orderer1', 'orderer2']) {
      expect(await json(['stop', name])).toEqual({ orderer: name, state: 'stopped' });
      const rejected = await cluster.run(['stop', 'orderer3']);
      expect(rejected).toMatchObject({
        exitCode: 1,
        stderr: expect.stringMatching(
          /Stopping orderer3 would halt ordering in .*2 of 3 .*--force/,
        ),
      });
      rmSync(join(cluster.dir, 'data', name), { recursive: true });
      expect(await json(['start', name])).toEqual({ orderer: name, state: 'started' });
      const [channel] = (await json(['status', '-c', 'mychannel'])).channels;
      expect(channel).toMatchObject({ up: 3, voters: 3, problems: [] });
    }
  }, 60_000);

  test('without a majority, status reports what is missing and exits with code 4', async () => {
    const { tokenFile } = await json(['user', 'add', 'pager', '--http']);
    await json(['stop', 'orderer1']);
    await json(['kill', 'orderer2']);
    await expect
      .poll(async () => (await cluster.run(['status', '-c', 'mychannel'])).exitCode, {
        timeout: 20_000,
      })
      .toBe(4);
    const { stdout } = await cluster.run(['status', '-c', 'mychannel']);
    expect(stdout).toContain('1 of 3 voters are up and 2 are needed');
    const words = ['submit', '-c', 'mychannel', 'x', '--timeout-ms', '1500'];
    expect((await cluster.run(words)).exitCode).toBe(4);
    await expectNoGuessesWithoutLeader(tokenFile);
    await json(['start', 'orderer1']);
    await json(['start', 'orderer2']);
    await json(['submit', '-c', 'mychannel', 'again']);
  });
});
