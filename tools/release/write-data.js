/**
 * Generates a release's `data/`: a small cluster, created with that release's CLI and library.
 *
 *   node tools/release/write-data.js --from CHECKOUT --to test/releases/NAME/data
 *   node tools/release/write-data.js ... --transactions 100000 --keep   also keep it unpacked
 *
 * CHECKOUT is an installed and built clone of the release. Requires `nats-server` (or
 * NATS_SERVER_BIN) and `tar`.
 */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';

const { values } = parseArgs({
  options: {
    from: { type: 'string' },
    to: { type: 'string' },
    transactions: { type: 'string', default: '600' },
    keep: { type: 'boolean', default: false },
  },
});
if (values.from === undefined || values.to === undefined) {
  process.stderr.write('Give --from CHECKOUT and --to FOLDER.\n');
  process.exit(2);
}
const checkout = resolve(values.from);
const target = resolve(values.to);
const transactions = Number(values.transactions);
const scratch = mkdtempSync(join(tmpdir(), 'cairn-release-'));
const folder = join(scratch, 'data');
const home = join(folder, 'cluster');
/** The first release had no command to change a channel, so its orderers watch for this file. */
const proposals = join(scratch, 'proposals.json');

const definitions = {
  orders: `channel: orders
members:
  - orderer1
  - orderer2
  - orderer3
  - { name: orderer4, role: learner }
batch:
  maxTransactions: 500
`,
  audit: `channel: audit
members: all
batch:
  maxTransactions: 10
`,
  idle: 'channel: idle\nmembers: all\n',
};

function cairn(...words) {
  const program = join(checkout, 'packages', 'cli', 'bin', 'cairn.js');
  const hook = pathToFileURL(fileURLToPath(new URL('propose-config.js', import.meta.url)));
  const { status, stdout, stderr } = spawnSync(process.execPath, [program, ...words], {
    cwd: scratch,
    encoding: 'utf8',
    env: {
      ...process.env,
      CAIRN_DIR: home,
      ...(isFirst && {
        NODE_OPTIONS: `--import=${hook}`,
        RELEASE_CHECKOUT: checkout,
        RELEASE_PROPOSALS: proposals,
      }),
    },
  });
  return { status, stdout, text: `${stdout}${stderr}` };
}

/** Retries, because a command can time out while connecting on a busy machine. */
function mustRun(...words) {
  process.stdout.write(`cairn ${words.join(' ')}\n`);
  let { status, stdout, text } = cairn(...words);
  for (let tries = 0; status === 4 && tries < 5; tries += 1) {
    ({ status, stdout, text } = cairn(...words));
  }
  if (status === 0) return stdout;
  throw new Error(`cairn ${words.join(' ')} ended with ${status}: ${text}`);
}

/** The manifests of 0.1 to 0.3 all have the same version, but only 0.1 has no gateway. */
const isFirst = !existsSync(join(checkout, 'packages', 'gateway'));

const LONG = { timeoutMs: 60_000 };

const sleep = (ms) => new Promise((done) => setTimeout(done, ms));

/** Returns compressible text of this length that is unique to the name. */
const textOf = (name, length) =>
  `${name} `.repeat(Math.ceil(length / (name.length + 1))).slice(0, length);

/** Submits with the release's library, and records each receipt. */
async function submitAll(client, receipts) {
  // Up to 0.5, nodeCrypto is in the transport package.
  const owner = existsSync(join(checkout, 'packages/platform')) ? 'platform' : 'transport';
  const { nodeCrypto } = await import(
    pathToFileURL(join(checkout, `packages/${owner}/dist/index.js`))
  );
  const author = nodeCrypto.createSigner(createHash('sha256').update('an author').digest());
  const note = (channel, id, payload, receipt) => {
    if (receipt instanceof Error || receipt?.block === undefined) {
      throw new Error(`${id} was not ordered: ${receipt?.message}`);
    }
    receipts.push({ channel, sha256: createHash('sha256').update(payload).digest('hex'), receipt });
  };
  const payloads = new Map();
  function* orders() {
    for (let number = 1; number <= transactions; number += 1) {
      const payload = `{"order":${number},"item":"${number % 17}"}`;
      payloads.set(`order-${number}`, payload);
      yield { id: `order-${number}`, payload };
    }
  }
  const channel = client.channel('orders');
  for await (const { id, outcome } of channel.submitMany(orders(), LONG)) {
    const payload = payloads.get(id);
    // On a busy machine the outcome may be unknown, so retry under the same id.
    const known =
      outcome?.block === undefined ? await channel.submit(payload, { id, ...LONG }) : outcome;
    note('orders', id, payload, known);
  }
  for (let number = 1; number <= 12; number += 1) {
    const [id, payload] = [`signed-${number}`, `signed by an author, ${number}`];
    note('orders', id, payload, await channel.submit(payload, { id, author, ...LONG }));
  }
  const large = textOf('large', 250_000);
  note('orders', 'large', large, await channel.submit(large, { id: 'large', ...LONG }));
  const burst = Array.from({ length: 500 }, (_, at) => [`burst-${at}`, textOf(`burst ${at}`, 900)]);
  const outcomes = burst.map(([id, payload]) => channel.submit(payload, { id, ...LONG }));
  for (const [at, [id, payload]] of burst.entries())
    note('orders', id, payload, await outcomes[at]);
  const again = await channel.submit(payloads.get('order-1'), { id: 'order-1', ...LONG });
  if (again.duplicate !== true) throw new Error('order-1 was ordered twice');
  const audit = client.channel('audit');
  for (let number = 1; number <= 60; number += 1) {
    const [id, payload] = [`audit-${number}`, `looked at ${number}`];
    note('audit', id, payload, await audit.submit(payload, { id, ...LONG }));
  }
}

async function connected() {
  const library = await import(pathToFileURL(join(checkout, 'packages/client/dist/index.js')));
  const { nats, creds } = JSON.parse(readFileSync(join(home, 'cluster.json'), 'utf8'));
  return library.connect({
    servers: nats,
    credentials: { nkeySeed: readFileSync(creds, 'utf8').trim() },
    inboxPrefix: '_INBOX.client',
    connectTimeoutMs: 30_000,
    ...(!isFirst && { user: 'client' }),
  });
}

async function proposeFirst(client, proposal) {
  process.stdout.write(`change of ${proposal.channel}: ${proposal.change}\n`);
  const before = (await client.channel(proposal.channel).info()).configNumber;
  writeFileSync(proposals, JSON.stringify(proposal));
  const steps = proposal.change === 'batch' ? 1 : 2;
  for (let tries = 0; tries < 300; tries += 1) {
    const { configNumber } = await client.channel(proposal.channel).info();
    if (configNumber >= before + steps) return;
    await sleep(100);
  }
  throw new Error(`The change of ${proposal.channel} did not happen.`);
}

/** Changes the settings, adds a voter, and removes a member. */
async function changeChannels(client) {
  if (isFirst) {
    await proposeFirst(client, { channel: 'orders', change: 'batch' });
    await proposeFirst(client, { channel: 'orders', change: 'promote', name: 'orderer4' });
    await proposeFirst(client, { channel: 'audit', change: 'remove', name: 'orderer2' });
    return;
  }
  mustRun('channel', 'freeze', '-c', 'orders');
  mustRun('channel', 'unfreeze', '-c', 'orders');
  mustRun('member', 'remove', 'orderer4', '-c', 'orders');
  mustRun('member', 'add', 'orderer4', '-c', 'orders');
  mustRun('member', 'remove', 'orderer2', '-c', 'audit');
}

/** Restarts `orderer3` with an empty directory. Later releases restore its blocks and its vote. */
function loseData() {
  mustRun('stop', 'orderer3');
  rmSync(join(home, 'data', 'orderer3'), { recursive: true });
  process.stdout.write(`orderer3 begins again: ${cairn('start', 'orderer3').text}\n`);
}

async function write() {
  mkdirSync(join(scratch, 'channels'), { recursive: true });
  for (const [name, text] of Object.entries(definitions)) {
    writeFileSync(join(scratch, 'channels', `${name}.yaml`), text);
  }
  const ports = ['--nats-port', '0', '--http-port', '0', '--operations-port', '0'];
  mustRun('up', '--detach', '--orderers', '4', ...ports);
  const receipts = [];
  let client = await connected();
  await submitAll(client, receipts);
  await changeChannels(client);
  for (let number = 1; number <= 20; number += 1) {
    const [id, payload] = [`later-${number}`, `after the changes, ${number}`];
    const receipt = await client.channel('orders').submit(payload, { id, ...LONG });
    const sha256 = createHash('sha256').update(payload).digest('hex');
    receipts.push({ channel: 'orders', sha256, receipt });
  }
  if (existsSync(join(home, 'data', 'orderer1', 'data.wal'))) await keepCrashed(client, receipts);
  await client.close();
  loseData();
  client = await connected();
  const channels = {};
  mkdirSync(join(folder, 'blocks'));
  for (const name of Object.keys(definitions)) {
    const { height, channelId, newestHash, configNumber } = await client.channel(name).info();
    channels[name] = { height, channelId, newestHash, configNumber };
    for (const block of new Set([0, 1, configNumber, height - 1])) {
      if (block >= height) continue;
      const file = join(folder, 'blocks', `${name}-${block}.block`);
      mustRun('fetch', `${block}`, '-c', name, '--out', file);
    }
  }
  await client.close();
  if (!isFirst) keepBackup();
  mustRun('down');
  const lines = receipts.map((each) => `${JSON.stringify(each)}\n`);
  writeFileSync(join(folder, 'receipts.jsonl'), lines.join(''));
  writeFileSync(join(folder, 'channels.json'), `${JSON.stringify(channels, null, 2)}\n`);
}

/** Copies the files of `orderer1` as a crash leaves them, with the last receipt only in the log. */
async function keepCrashed(client, receipts) {
  const { orderers } = JSON.parse(readFileSync(join(home, 'cluster.json'), 'utf8'));
  const { pid } = orderers.find(({ name }) => name === 'orderer1');
  const [source, crashed] = [join(home, 'data', 'orderer1'), join(folder, 'crashed')];
  mkdirSync(crashed);
  for (let number = 1; number <= 50; number += 1) {
    const [id, payload] = [`logged-${number}`, `only in the log (${number})`];
    const receipt = await client.channel('orders').submit(payload, { id, ...LONG });
    const sha256 = createHash('sha256').update(payload).digest('hex');
    receipts.push({ channel: 'orders', sha256, receipt });
    await sleep(50);
    process.kill(pid, 'SIGSTOP');
    try {
      // A write that has begun still finishes.
      await sleep(100);
      for (const name of ['data.mdb', 'data.wal'])
        copyFileSync(join(source, name), join(crashed, name));
    } finally {
      process.kill(pid, 'SIGCONT');
    }
    const isIn = (name) => readFileSync(join(crashed, name)).includes(payload);
    if (isIn('data.wal') && !isIn('data.mdb')) return;
  }
  throw new Error('No copy of orderer1 had a block that was only in its write-ahead log.');
}

function keepBackup() {
  const before = new Set(readdirSync(join(home, 'data', 'orderer1')));
  const { path } = JSON.parse(mustRun('backup', 'orderer1', '--json'));
  renameSync(path, join(folder, 'backup'));
  for (const name of readdirSync(join(home, 'data', 'orderer1'))) {
    if (!before.has(name)) rmSync(join(home, 'data', 'orderer1', name), { recursive: true });
  }
}

function pack() {
  for (const name of ['logs', 'run', 'bin'])
    rmSync(join(home, name), { recursive: true, force: true });
  mkdirSync(target, { recursive: true });
  const archive = join(target, 'cluster.tar.gz');
  const words = ['-C', folder, '--exclude=lock.mdb', '--sort=name', '-cf', '-', '.'];
  const tar = spawnSync('tar', words, { maxBuffer: 2 ** 31 });
  const { status } = spawnSync('gzip', ['-9n'], {
    input: tar.stdout,
    maxBuffer: 2 ** 31,
    stdio: ['pipe', openSync(archive, 'w'), 'inherit'],
  });
  if (tar.status !== 0 || status !== 0) throw new Error(`tar or gzip failed: ${tar.stderr}`);
  process.stdout.write(`${archive}: ${statSync(archive).size} bytes\n`);
}

try {
  await write();
  if (values.keep) renameSync(folder, target);
  else pack();
} finally {
  cairn('down');
  rmSync(scratch, { recursive: true, force: true });
}
