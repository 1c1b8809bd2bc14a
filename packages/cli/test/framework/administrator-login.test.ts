/** Which login a command uses, with real servers that check seeds or JWTs. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { mayAdminister } from '@cairn/client/internal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { startNatsServer, type TestNatsServer } from '@cairn/test/support/nats-server';
import { OperatorModeNats } from '@cairn/test/support/operator-mode';
import { cairn, recordingTerminal } from '@cairn/test/support/session';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type ConnectionInput, withAdministration } from '../../src/framework/connection.ts';
import { connectionOptionNames } from '../../src/framework/options.ts';
import { modes, parse } from '../inputs/command-probes.ts';

const root = temporaryFolder(afterAll);
const dir = join(root, 'cluster');
const key = (file: string) => join(dir, 'keys', file);
const withJwts = new OperatorModeNats();
let withSeeds: TestNatsServer;

beforeAll(async () => {
  const ports = ['--nats-port', '0', '--http-port', '0', '--operations-port', '0'];
  await cairn(['init', '--dir', dir, '--orderers', '1', ...ports]);
  const configuration = readFileSync(join(dir, 'nats', 'users.conf'), 'utf8');
  withSeeds = await startNatsServer({ configuration });
  await withJwts.start();
  await withJwts.issueUsers(root);
});

afterAll(() => Promise.all([withSeeds.stop(), withJwts.stop()]));

/** Returns whether an administrative command ends up with an administrator's permissions. */
function isAdministrator(
  server: TestNatsServer,
  environment: Record<string, string>,
  ...flags: string[]
) {
  const words = ['orderer', 'drain', 'orderer1', '--dir', dir, '--server', server.url, ...flags];
  const { command, values, typed } = parse(words, environment);
  const input = command.check(values, typed).input as ConnectionInput;
  const { terminal } = recordingTerminal(environment);
  const session = { terminal, typed, signal: new AbortController().signal };
  return withAdministration(input, session, ({ bus, subjects }) => mayAdminister(bus, subjects));
}

describe('an administrative command', () => {
  test.each<Record<string, string>>([
    {},
    { CAIRN_USER: 'client' },
    { CAIRN_USER: 'client', CAIRN_INBOX_PREFIX: '_INBOX.client' },
    { CAIRN_NKEY: key('client.nk') },
    { NATS_NKEY: key('missing.nk') },
    { CAIRN_CREDS: key('client.creds'), CAIRN_USER: 'client' },
  ])(
    "uses keys/admin.nk if the environment has no administrator's login (%#)",
    async (exported) => {
      expect(await isAdministrator(withSeeds, exported)).toBe(true);
    },
  );

  test("uses an administrator's exported credentials, although keys/admin.nk exists", async () => {
    const exported = { CAIRN_CREDS: key('admin.creds'), CAIRN_USER: 'admin' };
    expect(await isAdministrator(withJwts.server, exported)).toBe(true);
    expect(withJwts.server.log()).not.toContain('authentication error');
  });

  test("keeps an application's login if the server refuses keys/admin.nk", async () => {
    const exported = { CAIRN_CREDS: key('client.creds'), CAIRN_USER: 'client' };
    expect(await isAdministrator(withJwts.server, exported)).toBe(false);
  });

  test('reports the exported login if neither login works', async () => {
    await expect(
      isAdministrator(withJwts.server, { CAIRN_CREDS: key('admin.creds') }),
    ).rejects.toThrow(/Specify its NATS user with --user\. The login is from \S+admin\.creds/);
  });

  test('never replaces a login on the command line', async () => {
    expect(await isAdministrator(withSeeds, {}, '--nkey', key('client.nk'))).toBe(false);
  });
});

describe('the table of commands', () => {
  /** These modes use only files, HTTP, or the processes of a local cluster. */
  const withoutConnection = [
    ...[
      'init',
      'up',
      'down',
      'tour',
      'logs',
      'logs -',
      'explain',
      'fetch --abandoned',
      'follow --archive',
      'cheat',
      'version',
    ],
    ...['data', 'proof', 'evidence', 'archive', 'postgres', 'genesis'].map(
      (it) => `verify --${it}`,
    ),
    ...['config print <orderer>', 'config print --config', 'archive --serve'],
    ...['witness --registration', 'witness --from'],
    ...['--config', 'rotate-key --config', 'add', 'start', 'stop', 'restart', 'kill', 'restore']
      .concat('accept-log-loss', 'downgrade')
      .map((action) => `orderer ${action}`),
    ...['export', 'add', 'list', 'replace-key'].map((action) => `organization ${action}`),
    ...['add --http', 'add', 'rotate', 'remove', 'list'].map((action) => `user ${action}`),
  ];

  test('gives every other mode all connection options', () => {
    const incomplete = modes.filter(({ used }) =>
      connectionOptionNames.some((name) => !used.some(({ key }) => key === name)),
    );
    expect(incomplete.map(({ name }) => name).sort()).toEqual(withoutConnection.toSorted());
  });

  test('reads each connection option from the same variables', () => {
    const options = modes.flatMap(({ used }) => used);
    for (const name of connectionOptionNames) {
      const variables = options.filter(({ key }) => key === name).map((it) => `${it.variables}`);
      expect(new Set(variables).size, name).toBe(1);
    }
  });

  test('keeps connection options and their variables away from a running orderer', () => {
    const check = (line: string, environment = {}) => {
      const { command, values, typed } = parse(line.split(' '), environment);
      return command.check(values, typed);
    };
    expect(check('orderer --config a', { NATS_URL: 'ws://a' }).input).not.toHaveProperty('server');
    expect(() => check('orderer --config a --creds b')).toThrow('does not support --creds');
  });
});
