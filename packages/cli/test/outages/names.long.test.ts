/** Reads and change previews name each key's writer and organization, in virtual time. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { publicKeyOf } from '@cairn/cluster';
import { decodeKey, encodeKey, orThrow, parseTxId, utf8 } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { recordingTerminal } from '@cairn/test/support/session';
import { expect, test } from 'vitest';
import { TrailPrinter } from '../../src/terminal/trail-printer.ts';
import { Deployment, keys } from './deployment.ts';

const SHOP = 'acme-shop (acme)';

async function exportToGlobex(it: Deployment): Promise<void> {
  await it.must('organization export --out @acme.yaml');
  await it.must('organization add @acme.yaml --yes', 'globex');
}

async function start() {
  const it = await Deployment.start('organizations');
  await it.must('user add acme-shop');
  return { it, key: publicKeyOf(it.directory().signingSeed('acme-shop')) };
}

async function startWithTransactions() {
  const { it, key } = await start();
  await exportToGlobex(it);
  await it.must('writer remove all -c trade');
  await it.must('submit -c trade --id cart@1 --author acme-shop paid');
  await it.must('submit -c trade --id cart@2 shipped');
  return { it, key, block: it.copies[0]!.height - 2 };
}

test('fetch, history and follow name the writer of a partner, and keep their old columns', async () => {
  const { it, key, block } = await startWithTransactions();
  const read = async (line: string) => (await it.run(`${line} -c trade`, 'globex')).out;
  const json = async (line: string) =>
    JSON.parse((await read(`${line} --json`)).split('\n').at(-1)!);
  const writer = { name: 'acme-shop', key, organization: 'acme', state: 'current' };

  expect(await read('fetch cart@1')).toContain(`${key} (${SHOP}, signature verified)`);
  expect((await json('fetch cart@1')).transaction).toMatchObject({ author: key, writer });
  expect(await read(`fetch ${block}`)).toContain(`${SHOP}: transaction 0`);
  expect((await json(`fetch ${block}`)).writers).toEqual([{ ...writer, transactions: [0] }]);

  const follow = `follow --from ${block} --count 2`;
  for (const line of [
    'history cart',
    `${follow} --transactions`,
    `${follow} --transactions --until 2999-01-01`,
  ]) {
    expect(await read(line)).toMatch(/block \d+ {2}paid\n.*block \d+ {2}shipped$/);
    expect(await read(`${line} --names`)).toMatch(
      /block \d+ {2}acme-shop \(acme\) {2}paid\n.*block \d+ {2}\(unsigned\) {2}shipped$/,
    );
  }
  expect((await json('history cart --limit 1 --names')).writer).toEqual(writer);
  expect((await json(`follow --from ${block} --count 1 --names`)).transactions).toMatchObject([
    { writer },
  ]);
  expect((await it.run('follow -c trade --names --kind data')).text).toContain('--kind');

  const csv = async (options: string) => {
    const hex = (await read(`${follow} ${options}`)).replaceAll('\n', '');
    return Buffer.from(hex, 'hex').toString().trimEnd().split('\r\n');
  };
  const [header, signed, unsigned] = await csv('--csv --date-column');
  expect(await csv('--csv --date-column --names')).toEqual([
    `${header},writer`,
    `${signed},"${SHOP}"`,
    `${unsigned},""`,
  ]);
});

test('unreadable users and damaged files cost only their own names', async () => {
  const { it } = await startWithTransactions();
  const directory = it.directory();
  for (const path of [directory.signingSeed('acme-shop'), directory.users]) {
    // Unlike a file mode, this also stops root from reading the file.
    rmSync(path);
    mkdirSync(path);
    const { out, notes } = await it.run('history cart -c trade --names');
    expect([out, notes]).toEqual([expect.stringContaining(SHOP), '']);
  }
  writeFileSync(directory.writersFile('globex'), 'damaged');
  expect(await it.must('history cart -c trade --names')).toMatch(
    /acme-shop \(acme\).*cannot be named.*globex\.yaml/s,
  );
  writeFileSync(directory.organization('globex'), 'damaged');
  writeFileSync(directory.writersFile('acme'), 'damaged');
  expect(await it.must('fetch cart@1 -c trade')).toContain('(signature verified)');
  await it.must('channel info -c trade');
});

test('--names warns if the directory names nobody', async () => {
  const it = await Deployment.start('organizations');
  const { notes } = await it.run('follow -c trade --from 0 --count 1 --names');
  expect(notes).toContain('names no writers');
});

test('a running follow learns of a new file, and never names a forged author', async () => {
  const { it, key } = await start();
  const { terminal, out } = recordingTerminal();
  const printerFor = (format: { json?: boolean; csv?: boolean }) =>
    new TrailPrinter(
      { terminal, clusterDir: it.directory('globex') },
      { json: false, csv: false, transactions: true, dateColumn: false, names: true, ...format },
    );
  const print = (printer: TrailPrinter, authorVerified: boolean) => {
    const transaction = {
      ...{ id: parseTxId('a'), payload: utf8('paid'), signature: new Uint8Array(64) },
      ...{ block: 2, index: 0, blockHash: '', timestamp: 'T', timestampMs: 0, certified: true },
      author: orThrow(decodeKey(key)),
      authorVerified,
    };
    printer.printGroup({
      position: { number: 2, hash: '', channelId: '' },
      transactions: [transaction],
    });
    return out.at(-1)!;
  };
  const running = printerFor({});
  expect(print(running, true)).toContain(`${key}  paid`);
  await exportToGlobex(it);
  expect(print(running, true)).toContain(`${SHOP}  paid`);

  expect(print(running, false)).toContain('(invalid signature)  paid');
  expect(print(printerFor({ json: true }), false)).not.toContain('acme');
  expect(Buffer.from(print(printerFor({ csv: true }), false), 'hex').toString()).toMatch(
    /"paid",""\r\n$/,
  );
});

test('every preview names the added key, apart from the unchanged keys', async () => {
  const { it, key } = await start();
  expect(await it.must('writer add acme-shop -c trade --dry-run')).toContain(
    'is not in your exported file',
  );
  await exportToGlobex(it);
  const added = `policies.writers.keys: added ${key} ${SHOP}`;
  expect(await it.must('writer add acme-shop -c trade --dry-run')).toContain(added);
  for (const [line, owner] of [
    ['writer add acme-shop -c trade --out @change.yaml', 'acme'],
    ['channel config diff -f @change.yaml', 'globex'],
    ['channel config sign -f @change.yaml', 'globex'],
    ['channel config apply -f @change.yaml --dry-run', 'acme'],
    ['channel config apply -f @change.yaml --yes', 'acme'],
  ] as const) {
    const text = await it.must(line, owner);
    const lines = text.split('\n').filter((each) => each.includes('policies.writers'));
    expect([...new Set(lines.map((each) => each.trim()))], line).toEqual([added]);
    expect(
      text.match(/No organization vouches for 1 existing writer: 1 unknown/g),
      line,
    ).toHaveLength(1);
  }
  expect(await it.must('admin add globex -c trade --dry-run')).toMatch(
    /admins.keys: added U\w+ \(globex\)/,
  );
  expect(await it.must('member add acme-2 -c trade --dry-run')).toMatch(
    /none -> voter U\w+ \(acme\)/,
  );

  const info = await it.must('channel info -c trade', 'globex');
  expect(info).toContain(`${key} ${SHOP}`);
  expect(info).toMatch(/globex-1 .* U\w+ \(globex\)/);
  const { out } = await it.run('channel config show -c trade', 'globex');
  expect(out).toContain(`- ${key} # ${SHOP}`);
  it.write('shown.yaml', out);
  expect(await it.must('channel config diff -f @shown.yaml')).toContain('No differences.');
});

test('a preview warns about new stray writers one by one, up to a limit, and counts the rest', async () => {
  const { it } = await start();
  const strangers = Array.from({ length: 40 }, (_, at) =>
    encodeKey(nodeCrypto.createSigner(new Uint8Array(32).fill(at + 10)).publicKey),
  );
  const text = await it.must(`writer add ${strangers} -c trade --out @change.yaml`);
  expect(text.match(/added U\w+ \(unknown\)/g)).toHaveLength(40);
  expect(text.match(/No organization file names/g)).toHaveLength(5);
  expect(text).toContain('35 more new writers: 35 unknown');

  await it.must(`writer add ${strangers},acme-shop -c trade`);
  await exportToGlobex(it);
  const unrelated = await it.must(
    'channel config set batch.timeoutMs=50 -c trade --dry-run',
    'globex',
  );
  expect(unrelated).toContain('41 existing writers: 41 unknown');
  expect(unrelated).not.toContain(keys.formerKey);
});

test('channel create and join name the writers, and warn that a non-member can read', async () => {
  const { it, key } = await start();
  await exportToGlobex(it);
  const define = (channel: string, members: string) =>
    it.write(
      `${channel}.yaml`,
      `channel: ${channel}\nmembers: [${members}]\npolicies: { writers: { keys: [acme-shop, {formerKey}] } }`,
    );
  define('pair', 'acme-1, globex-1');
  for (const text of [
    await it.must('channel create -f @pair.yaml --out @pair.genesis'),
    await it.must('channel join -f @pair.genesis --yes', 'globex'),
  ]) {
    expect(text).toContain(`${key} ${SHOP}`);
    expect(text).toContain(`No organization file names ${keys.formerKey}`);
    expect(text).toContain('initech is not a member of pair, but can still read it');
  }
  define('books', 'acme-1');
  expect(await it.must('channel create -f @books.yaml')).toContain(
    'globex, initech are not members of books, but can still read it',
  );
  define('everyone', 'acme-1, globex-1, initech-1');
  expect(await it.must('channel create -f @everyone.yaml --out @all.genesis')).not.toContain(
    'can still read',
  );
});
