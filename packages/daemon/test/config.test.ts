import { chmodSync, chownSync, mkdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { encodeKey, encodeSeed, nobleCrypto } from '@cairn/ledger';
import { temporaryFolder } from '@cairn/test/support/folder';
import { readSeedFile, SettingsError } from '@cairn/toolkit';
import { beforeEach, describe, expect, test } from 'vitest';
import { loadOrdererConfig } from '../src/config.ts';
import { keepMsOf, ordererSettings, variableName } from '../src/config-schema.ts';

const SEED = `SU${'A'.repeat(56)}`;
const MINIMAL = `
name: orderer1
directory: data
nats: { servers: [nats://127.0.0.1:4222] }
keys: { signingSeedFile: signing.nk }
`;

let folder = '';

beforeEach(() => {
  folder = realpathSync(temporaryFolder());
  writeFileSync(join(folder, 'signing.nk'), `${SEED}\n`, { mode: 0o600 });
});

function write(text: string): string {
  const path = join(folder, 'orderer1.yaml');
  writeFileSync(path, text);
  return path;
}

function rejection(text: string, environment: Record<string, string> = {}): SettingsError {
  try {
    loadOrdererConfig(write(text), environment);
  } catch (error) {
    expect(error).toBeInstanceOf(SettingsError);
    return error as SettingsError;
  }
  throw new Error('the configuration was accepted');
}

describe('a valid orderer configuration', () => {
  test('needs no login seed if it has credentials', () => {
    writeFileSync(join(folder, 'orderer1.creds'), '');
    const environment = {
      CAIRN_KEYS_LOGIN_SEED_FILE: join(folder, 'missing.nk'),
      CAIRN_NATS_CREDENTIALS_FILE: join(folder, 'orderer1.creds'),
    };
    expect(loadOrdererConfig(write(MINIMAL), environment).keys).not.toHaveProperty('loginSeedFile');
  });

  test.each(['http-users.json', 'http-access.json', 'cluster.json'])(
    'uses the tokens of a cluster directory with %s',
    (name) => {
      const usersFileIn = (subfolder: string, environment = {}) => {
        mkdirSync(join(folder, subfolder), { recursive: true });
        const path = join(folder, subfolder, 'orderer1.yaml');
        writeFileSync(path, MINIMAL.replace('signing.nk', '../signing.nk'));
        return loadOrdererConfig(path, environment).http.usersFile;
      };
      expect(usersFileIn('orderers')).toBeUndefined();
      writeFileSync(join(folder, name), '');
      expect(usersFileIn('orderers')).toBe(join(folder, 'http-users.json'));
      symlinkSync('orderers', join(folder, 'linked'));
      expect(usersFileIn('linked')).toBe(join(folder, 'http-users.json'));
      expect(usersFileIn('unrelated')).toBeUndefined();
      const chosen = write('');
      expect(usersFileIn('orderers', { CAIRN_HTTP_USERS_FILE: chosen })).toBe(chosen);
    },
  );

  test.each([
    ['the file', 'orderers/orderer1.yaml', ''],
    ['its directory', 'orderers', 'orderer1.yaml'],
  ])('uses those tokens through a link to %s from elsewhere', (_, target, rest) => {
    mkdirSync(join(folder, 'orderers'));
    const text = MINIMAL.replace('signing.nk', join(folder, 'signing.nk'));
    writeFileSync(join(folder, 'orderers', 'orderer1.yaml'), text);
    const usersFile = join(folder, 'http-users.json');
    writeFileSync(usersFile, '');
    const link = join(temporaryFolder(), 'link');
    symlinkSync(join(folder, target), link);
    expect(loadOrdererConfig(join(link, rest), {}).http.usersFile).toBe(usersFile);
  });

  test('keeps a generated users file that is missing, and rejects any other missing path', () => {
    const load = (usersFile: string) =>
      loadOrdererConfig(write(`${MINIMAL}\nhttp: { usersFile: ${usersFile} }\n`), {});
    expect(load('../http-users.json').http.usersFile).toBe(join(folder, '../http-users.json'));
    expect(() => load('mistyped.json')).toThrow(/"http.usersFile" refers to/);
  });

  test('is completed with defaults and absolute paths', () => {
    const config = loadOrdererConfig(write(MINIMAL), {});
    expect(config).toMatchObject({
      prefix: 'cairn',
      directory: join(folder, 'data'),
      channels: [],
      http: { host: '127.0.0.1', port: 8080 },
      operations: { host: '127.0.0.1', port: 9100 },
      log: { level: 'info' },
    });
    expect(config.limits.blocksInFlightMax).toBe(64);
    expect(config.keys).toEqual({ signingSeedFile: join(folder, 'signing.nk') });
  });

  test('lets environment variables override the file, and parses lists and numbers in them', () => {
    const config = loadOrdererConfig(write(`${MINIMAL}http: { port: 1 }\n`), {
      CAIRN_HTTP_PORT: '8081',
      CAIRN_NATS_SERVERS: 'nats://a:1, nats://b:2',
      CAIRN_LIMITS_QUEUE_BYTES_MAX: '1024',
      CAIRN_LOG_LEVEL: 'debug',
    });
    expect(config.http.port).toBe(8081);
    expect(config.nats.servers).toEqual(['nats://a:1', 'nats://b:2']);
    expect(config.limits.queueBytesMax).toBe(1024);
    expect(config.log.level).toBe('debug');
  });

  test('can log to standard output, overriding the file', () => {
    const path = write(`${MINIMAL}log: { file: ../logs/orderer1.log }\n`);
    expect(loadOrdererConfig(path, {}).log.file).toBe(join(folder, '..', 'logs', 'orderer1.log'));
    expect(loadOrdererConfig(path, { CAIRN_LOG_FILE: '-' }).log).toEqual({ level: 'info' });
  });

  test('specifies the archives, and how long blocks are kept before pruning', () => {
    const archives = 'archive: [https://archive.example/cairn, http://127.0.0.1:8000]\n';
    const config = loadOrdererConfig(write(`${MINIMAL}${archives}keep: 30d\n`), {});
    expect(config.archive).toEqual(['https://archive.example/cairn', 'http://127.0.0.1:8000']);
    expect(keepMsOf(config.keep!)).toBe(30 * 24 * 3_600_000);
    expect(keepMsOf('12h')).toBe(12 * 3_600_000);
    expect(loadOrdererConfig(write(MINIMAL), {})).toMatchObject({ archive: [] });
    expect(loadOrdererConfig(write(MINIMAL), {}).keep).toBeUndefined();
  });

  test('lists operators as public keys, and rejects a list that no one could sign for', () => {
    const seed = new Uint8Array(32).fill(7);
    const key = encodeKey(nobleCrypto.createSigner(seed).publicKey);
    const load = (list: string) => loadOrdererConfig(write(`${MINIMAL}operators: ${list}\n`), {});
    expect(load(`[${key}]`).operators).toEqual([key]);
    expect(loadOrdererConfig(write(MINIMAL), { CAIRN_OPERATORS: key }).operators).toEqual([key]);
    expect(loadOrdererConfig(write(MINIMAL), {}).operators).toBeUndefined();
    for (const list of ['[]', '', '[admin]', `[${encodeKey(new Uint8Array(32))}]`]) {
      expect(() => load(list), list).toThrow('operators');
    }
    expect(() => load(`[${encodeSeed(seed)}]`)).toThrow('public signing keys');
    expect(() => load(`[${encodeSeed(seed)}]`)).not.toThrow(encodeSeed(seed));
  });

  test('has an environment variable for every key except the channels', () => {
    expect(ordererSettings.map(({ variable }) => variable)).toContain('CAIRN_OPERATIONS_HOST');
    expect(variableName(['keys', 'signingSeedFile'])).toBe('CAIRN_KEYS_SIGNING_SEED_FILE');
    expect(ordererSettings.some(({ path }) => path[0] === 'channels')).toBe(false);
  });

  test('ignores empty variables and variables that belong to other commands', () => {
    const config = loadOrdererConfig(write(MINIMAL), { CAIRN_HTTP_PORT: '', CAIRN_DIR: '/x' });
    expect(config.http.port).toBe(8080);
  });
});

describe('an invalid orderer configuration', () => {
  test('is reported with its path if it does not exist', () => {
    const path = join(folder, 'missing.yaml');
    expect(() => loadOrdererConfig(path, {})).toThrow(
      `The configuration file ${path} does not exist.`,
    );
  });

  test.each([
    ['name: [', /is not YAML: line 1, column/],
    ['- a\n- b', /must be a YAML map/],
    ['', /is empty\.$/],
    [`${MINIMAL}htpp: {}`, /unknown key "htpp"\.$/],
    [`${MINIMAL}http: { prot: 1 }`, /unknown key "http\.prot"\.$/],
    [`${MINIMAL}http: { port: 70000 }`, /"http\.port" too big/],
    [`${MINIMAL}limits: { queueBytesMax: many }`, /"limits\.queueBytesMax" must be a number/],
    [MINIMAL.replace('name: orderer1', ''), /"name" is missing/],
    [MINIMAL.replace('orderer1', 'submit'), /"name" is a reserved word/],
    [MINIMAL.replace('orderer1', 'Orderer 1'), /"name" must be lower-case letters/],
    [
      `${MINIMAL}channels: [{ name: a, genesis: a.genesis }, { name: a, genesis: b }]`,
      /"channels" lists a channel twice/,
    ],
    [
      `${MINIMAL}channels: [{ name: a, genesis: a.genesis }]`,
      /channels: a: genesis.*cannot be read/,
    ],
    [`${MINIMAL}archive: [archive.example]`, /"archive\.0" must be addresses such as https:/],
    [`${MINIMAL}archive: [https://me:secret@archive.example]`, /"archive\.0" must be addresses/],
    [`${MINIMAL}archive: [http://a]\nkeep: 30`, /"keep" must be a number of days or hours/],
    [`${MINIMAL}archive: http://a`, /"archive" must be a list, such as \[https:/],
    [`${MINIMAL}hosts: cairn.example`, /"hosts" must be a list/],
    [`${MINIMAL}archive: [http://a]\nkeep: 30m`, /"keep" must be a number of days or hours/],
    [`${MINIMAL}keep: 30d`, /"keep" requires an "archive"/],
  ])('is rejected with a short message and exit code 2 (%#)', (text, sentence) => {
    const error = rejection(text);
    expect(error.message).toMatch(sentence);
    expect(error.message).not.toContain('\n');
    expect(error.exitCode).toBe(2);
  });

  test("is rejected with the key's name if a variable is out of range", () => {
    expect(rejection(MINIMAL, { CAIRN_HTTP_PORT: 'eighty' }).message).toMatch(/"http\.port"/);
  });

  test('is rejected with the remedy if a Kubernetes Service has set a variable', () => {
    const { message } = rejection(MINIMAL, { CAIRN_HTTP_PORT: 'tcp://10.0.0.1:8080' });
    expect(message).toMatch(/^CAIRN_HTTP_PORT .*enableServiceLinks: false/);
  });
});

describe('a seed file', () => {
  test('is rejected if other users can read it, and the error gives the command to fix it', () => {
    chmodSync(join(folder, 'signing.nk'), 0o640);
    const error = rejection(MINIMAL);
    expect(error.code).toBe('SEED_EXPOSED');
    expect(error.message).toContain(`chmod 600 ${join(folder, 'signing.nk')}`);
  });

  const isRoot = process.getuid?.() === 0;

  test.skipIf(!isRoot)('is allowed to be group-readable if another user owns it', () => {
    const path = join(folder, 'signing.nk');
    chownSync(path, 12_345, 12_345);
    chmodSync(path, 0o440);
    expect(readSeedFile(path)).toBe(SEED);
    for (const mode of [0o444, 0o460]) {
      chmodSync(path, mode);
      expect(rejection(MINIMAL).code).toBe('SEED_EXPOSED');
    }
  });

  test('is rejected if it is missing or invalid, without revealing its content', () => {
    expect(rejection(MINIMAL.replace('signing.nk', 'other.nk')).code).toBe('SEED_NOT_FOUND');
    writeFileSync(join(folder, 'signing.nk'), 'secret');
    const error = rejection(MINIMAL);
    expect(error.code).toBe('SEED_INVALID');
    expect(error.message).not.toContain('secret');
  });

  test('is read without its trailing newline', () => {
    expect(readSeedFile(join(folder, 'signing.nk'))).toBe(SEED);
  });
});
