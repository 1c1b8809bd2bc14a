/**
 * Every file that Cairn reads must keep its meaning after another program has re-saved it. If the
 * meaning is lost, the error must name the file and the problem.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import {
  clusterDirectoryAt,
  dataDirectoryOf,
  formatChangeFile,
  parseChannelFile,
  publicKeyOf,
  readChangeFile,
  readClusterFile,
  readHttpUsers,
  readUsers,
} from '@cairn/cluster';
import { loadOrdererConfig } from '@cairn/daemon/config';
import { openLines } from '@cairn/importer';
import { encodeSeed, formatNote, proveTransaction, settingsOf } from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { temporaryFolder } from '@cairn/test/support/folder';
import { ModelChannel, stateOf } from '@cairn/test/support/model-channel';
import { cairn } from '@cairn/test/support/session';
import { readTextOrFail } from '@cairn/toolkit';
import { beforeAll, describe, expect, test } from 'vitest';
import { readLocalCluster } from '../../client/src/connect/local-cluster.ts';
import { readNatsContext } from '../../client/src/connect/nats-context.ts';
import { readReceipt } from '../src/given-file.ts';
import { savedAgain } from './support/saved-again.ts';

const checkout = fileURLToPath(new URL('../../../', import.meta.url));

const model = new ModelChannel();
model.grow(3);
const { channelId } = model;
const source = { crypto, read: model.read, checkpoint: model.checkpoint() };
const proof = proveTransaction(source, model.blocks.at(-1)!, 0, []) as string;
const state = JSON.stringify({
  version: 1,
  channelId,
  configBlock: null,
  checkpoint: formatNote(stateOf(model).checkpoint!),
});
const seed = encodeSeed(new Uint8Array(32).fill(7));
const hash = 'ab'.repeat(32);
const receipt = {
  status: 200,
  channel: 'mychannel',
  channelId: hash,
  id: '17',
  block: 1,
  index: 0,
  blockHash: hash,
  duplicate: false,
};
const { key } = model.config.members[0]!;
const change = formatChangeFile({
  channelId,
  settledBy: channelId,
  approvals: [],
  settings: {
    ...settingsOf(model.config),
    policies: { admins: { keys: [key], required: 1 }, writers: { keys: [key] } },
  },
});
const user = { name: 'web', tokenSha256: hash, maySubmit: true, channels: ['mychannel'] };
const cluster = {
  nats: 'nats://127.0.0.1:1',
  console: null,
  creds: '/keys/client.nk',
  channels: ['mychannel'],
  orderers: [
    { name: 'orderer1', pid: 17, http: 'http://a', operations: 'http://b', data: 'd', log: 'l' },
  ],
};
const orders = [
  { order: 1, to: 'alice' },
  { order: 2, to: 'bob' },
  { order: 3, to: 'carol' },
];
const pretty = (value: unknown): string => `${JSON.stringify(value, null, 2)}\n`;

/** Writes the files that must be in the same folder as `path`. */
function beside(path: string, files: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(dirname(path), name)), { recursive: true });
    writeFileSync(join(dirname(path), name), text, { mode: 0o600 });
  }
}

async function verified(path: string, option: 'genesis' | 'proof' | 'state'): Promise<string> {
  const genesis = Buffer.from(model.genesis).toString('base64');
  beside(path, { genesis, proof, state });
  const files = { genesis: join(dirname(path), 'genesis'), proof: join(dirname(path), 'proof') };
  const given = Object.entries({ ...files, [option]: path });
  const run = await cairn(['verify', ...given.flatMap(([name, file]) => [`--${name}`, file])]);
  expect(run.notes).toBe('');
  return run.out;
}

/**
 * Reads the file's records. After an error, retries with the options that the error suggests, as a
 * user would.
 */
async function recordsOf(path: string): Promise<string[]> {
  const read = async (options: object): Promise<string[]> => {
    const rows: string[] = [];
    for await (const { bytes } of (await openLines(path, options)).records()) rows.push(`${bytes}`);
    return rows;
  };
  return await read({}).catch(async (error: Error) => {
    const [, advice] = /Add ((?:--[\w-]+ \w+ ?)+)to submit/.exec(error.message) ?? [];
    if (advice === undefined) throw error;
    const { records, 'header-rows': titles } = Object.fromEntries(
      [...advice.matchAll(/--([\w-]+) (\w+)/g)].map(([, name, value]) => [name, value]),
    );
    return await read({ records, ...(titles !== undefined && { headerRows: Number(titles) }) });
  });
}

interface Sample {
  readonly file: string;
  readonly kind: Parameters<typeof savedAgain>[1];
  readonly text: string;
  /** Returns what the product parsed. */
  readonly read: (path: string) => unknown;
}

const ofCheckout = (path: string): string => readFileSync(join(checkout, path), 'utf8');

const samples: readonly Sample[] = [
  { file: 'mychannel.state', kind: 'json', text: state, read: (path) => verified(path, 'state') },
  { file: 'a.tlog-proof', kind: 'text', text: proof, read: (path) => verified(path, 'proof') },
  {
    file: 'mychannel.genesis',
    kind: 'text',
    text: `${Buffer.from(model.genesis).toString('base64').replace(/.{76}/g, '$&\n')}\n`,
    read: (path) => verified(path, 'genesis'),
  },
  { file: 'receipt.json', kind: 'json', text: pretty(receipt), read: readReceipt },
  { file: 'client.nk', kind: 'text', text: `${seed}\n`, read: publicKeyOf },
  ...['mychannel', 'audit'].map((name): Sample => {
    const text = ofCheckout(`channels/${name}.yaml`);
    const read = (path: string) => ({
      ...parseChannelFile(path, readTextOrFail(path)),
      source: null,
    });
    return { file: `${name}.yaml`, kind: 'yaml', text, read };
  }),
  { file: 'change.yaml', kind: 'yaml', text: change, read: readChangeFile },
  {
    file: 'orderers/orderer1.yaml',
    kind: 'yaml',
    text: 'name: orderer1\nprefix: cairn\ndirectory: data\nkeys:\n  signingSeedFile: seed\nnats:\n  servers:\n    - nats://127.0.0.1:1\nhttp:\n  port: 8080\n  host: 127.0.0.1\n',
    read: (path) => {
      beside(path, { seed });
      const { directory } = loadOrdererConfig(path, {});
      expect(dataDirectoryOf(clusterDirectoryAt(dirname(dirname(path))), 'orderer1')).toBe(
        directory,
      );
      return loadOrdererConfig(path, {});
    },
  },
  {
    file: 'http-users.json',
    kind: 'json',
    text: pretty({ tokensRequired: true, users: [user] }),
    read: (path) => readHttpUsers(clusterDirectoryAt(dirname(path))),
  },
  {
    file: 'users.json',
    kind: 'json',
    text: pretty([{ name: 'billing', nkey: key, access: { maySubmit: true, channels: null } }]),
    read: (path) => readUsers(clusterDirectoryAt(dirname(path))),
  },
  {
    file: 'cluster.json',
    kind: 'json',
    text: pretty(cluster),
    read: (path) => [
      readClusterFile(clusterDirectoryAt(dirname(path))),
      readLocalCluster(dirname(path)),
    ],
  },
  {
    file: 'nats/context/shop.json',
    kind: 'json',
    text: pretty({ url: 'nats://127.0.0.1:1', token: 'secret', creds: '' }),
    read: (path) => {
      const context = readNatsContext('shop', { XDG_CONFIG_HOME: join(dirname(path), '../..') });
      return [context.servers(), context.login()];
    },
  },
  { file: 'orders.json', kind: 'records', text: pretty(orders), read: recordsOf },
  {
    file: 'orders.csv',
    kind: 'table',
    text: 'customer,amount\nWeber,12.50\nKaya,7.25\nNowak,1300.00\n',
    read: recordsOf,
  },
  {
    file: 'sample.txt',
    kind: 'lines',
    text: ofCheckout('deploy/local/sample.txt'),
    read: recordsOf,
  },
];

describe.each(samples)('$file', ({ file, kind, text, read }) => {
  const save = (bytes: string | Buffer): string => {
    const path = join(temporaryFolder(), 'folder with spaces', file);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, bytes, { mode: 0o600 });
    return path;
  };
  /** Messages and settings contain the folder's path. */
  const understood = async (bytes: string | Buffer): Promise<string> => {
    const path = save(bytes);
    return JSON.stringify(await read(path)).replaceAll(dirname(path), '');
  };
  let meaning = '';
  beforeAll(() => expect(text.trim()).not.toBe(''));

  test.each(savedAgain(text, kind))('has the same meaning when saved $name', async ({ bytes }) => {
    meaning ||= await understood(text);
    expect(await understood(bytes)).toBe(meaning);
  });
});

describe('a missing or invalid value is rejected with its key and line', () => {
  const userText = pretty({ tokensRequired: true, users: [user] });

  test.each([
    [
      'change.yaml',
      change.replace(/required: 1$/m, 'required:'),
      /line \d+: "config\.policies\.admins\.required" is empty/,
    ],
    [
      'change.yaml',
      change.replace('role: voter', 'role: boss'),
      /line \d+: "config\.members\.0\.role" must be voter or learner/,
    ],
    [
      'a.yaml',
      'channel: a\nmembers:\n  - name: b\n    role: boss\n',
      /a\.yaml: line 4: "members\.0\.role" must be voter or learner\./,
    ],
    [
      'a.yaml',
      'channel: a\nbatch:\n  timeoutMs:\n',
      /a\.yaml: line 3: "batch\.timeoutMs" is empty/,
    ],
    ['http-users.json', userText.replace('true', 'null'), /line 2: "tokensRequired" is empty/],
    ['http-users.json', userText.replace('"web"', '"the web"'), /line 5: "users\.0\.name" must be/],
    [
      'receipt.json',
      pretty({ ...receipt, status: 409 }),
      /line 2: "status" is not 200, so this is not a receipt/,
    ],
    ['receipt.json', pretty({ ...receipt, block: 'n/a' }), /line 6: "block" must be a number/],
  ])('%s (%#)', async (file, text, sentence) => {
    const path = join(temporaryFolder(), file);
    writeFileSync(path, text);
    const readers: Record<string, (path: string) => unknown> = {
      'change.yaml': readChangeFile,
      'a.yaml': (directory) => parseChannelFile(directory, readTextOrFail(directory)),
      'http-users.json': (directory) => readHttpUsers(clusterDirectoryAt(dirname(directory))),
      'receipt.json': readReceipt,
    };
    await expect(async () => await readers[file]!(path)).rejects.toThrow(sentence);
  });
});
