/**
 * Follows docs/guides/postgres.md like a reader: from an empty database to a proved row, and
 * through a recovery.
 */

import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cairn } from '@cairn/test/support/command';
import type { GuardedProcess } from '@cairn/test/support/guarded-process';
import { findPostgres } from '@cairn/test/support/postgres-server';
import { hasProgram } from '@cairn/test/support/programs';
import { until } from '@cairn/test/support/until';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Setting } from './support/setting.ts';

const page = readFileSync(
  fileURLToPath(new URL('../../../../docs/guides/postgres.md', import.meta.url)),
  'utf8',
);
const blocksOf = (language: string): string[] =>
  [...page.matchAll(new RegExp(`\`\`\`${language}\\n([^]*?)\`\`\``, 'g'))].map(
    ([, text = '']) => text,
  );

const hasPython = hasProgram('Python with psycopg2');
const hasPhp = hasProgram('PHP with PDO');

describe.skipIf(findPostgres() === null)('the guide', () => {
  let setting: Setting;
  let command: GuardedProcess;
  const sql = (statements: string): string => setting.server.sql(statements, 'shop');
  const balance = (): number => Number(sql(`SELECT cents FROM accounts WHERE owner = 'bob'`));
  const logFile = (): string => join(setting.cluster.directory, 'command.log');
  const [first = '', rights = '', lost = ''] = blocksOf('sql');

  async function startCommand(...more: string[]): Promise<void> {
    writeFileSync(logFile(), '');
    command = await setting.startCommand(setting.server.address('shop'), 'command.log', ...more);
  }

  const here = async (...words: string[]): Promise<string> => {
    const { exitCode, stdout, stderr } = await cairn([
      ...words,
      '--dir',
      setting.cluster.directory,
    ]);
    expect(exitCode, stderr).toBe(0);
    return stdout;
  };
  const isOrdered = (id: string): Promise<boolean> =>
    until(
      `${id} is ordered`,
      () => sql(`SELECT 1 FROM cairn.transactions WHERE id = '${id}'`) === '1',
      60_000,
    );
  const verify = (...more: string[]): Promise<string> => {
    const genesis = join(setting.cluster.directory, 'channels', 'mychannel.genesis');
    return here(
      'verify',
      '--postgres',
      setting.server.address('shop'),
      '--genesis',
      genesis,
      ...more,
    );
  };

  beforeAll(async () => {
    setting = await Setting.start({ orderers: 3 });
    // The test user has the same name as the schema, which would put the guide's tables there.
    setting.server.sql('CREATE DATABASE shop; ALTER DATABASE shop SET search_path = public');
    await startCommand();
    await until(
      'the tables are there',
      () => sql(`SELECT to_regclass('cairn.outbox')`) !== '',
      60_000,
    );
  });
  afterAll(async () => {
    command?.signal('SIGKILL');
    await setting?.close();
  });

  test('leads from an empty database to a proved row', async () => {
    sql(first);
    await isOrdered('payment-18');
    expect(balance()).toBe(9_500);
    expect(await verify()).toMatch(/1 transaction in \d+ blocks verified from the rows/);
    const status = await here('status', '--postgres', setting.server.address('shop'));
    expect(status).toContain('mychannel in PostgreSQL  has all blocks  0 rows waiting');
  });

  test.each([
    [`'payment-18', 'bob', 'alice', 501`, 'belongs to a different payment'],
    [`'mistake', 'nobody', 'alice', 500`, 'two existing accounts'],
    [`'mistake', 'bob', 'alice', -500`, 'a positive amount'],
    [`'mistake', 'bob', 'alice', NULL`, 'not-null constraint'],
    [`'mistake', 'bob', 'alice', 50000`, 'check constraint'],
  ])('has a payment function that rejects pay(%s)', (values, reason) => {
    expect(() => sql(`SELECT pay(${values})`)).toThrow(reason);
  });

  test('has a reference page whose example indexes can be created', () => {
    const reference = readFileSync(
      new URL('../../../../docs/reference/postgres.md', import.meta.url),
      'utf8',
    );
    sql(/```sql\n([^`]*)/.exec(reference)![1]!);
    expect(sql(`SELECT count(*) FROM pg_indexes WHERE tablename = 'transactions'`)).toBe('4');
  });

  const programs = [
    ['python', '/usr/bin/python3', 'payment-19', hasPython],
    ['php', 'php', 'payment-20', hasPhp],
  ] as const;
  test.each(programs)(
    'has an example shop in %s, which pays only once however often it retries',
    async (language, program, id, isThere) => {
      if (!isThere) return expect(isThere).toBe(false);
      const [text = ''] = blocksOf(language);
      expect(text.trim().split('\n').length).toBeLessThanOrEqual(20);
      const file = join(setting.cluster.directory, `shop.${language}`);
      writeFileSync(file, text);
      const before = balance();
      const variables = {
        PGHOST: '127.0.0.1',
        PGPORT: `${setting.server.port}`,
        PGDATABASE: 'shop',
        PGUSER: 'cairn',
      };
      const run = () => execFileSync(program, [file], { env: { ...process.env, ...variables } });
      run();
      run();
      await isOrdered(id);
      run();
      expect(balance()).toBe(before - 500);
    },
  );

  test('lists the privileges that applications need', () => {
    sql(`CREATE ROLE shop LOGIN; CREATE ROLE reports LOGIN; ${rights}`);
    const as = (user: string, statement: string): string =>
      setting.server.run('psql', [
        '-XAtq',
        '-c',
        statement,
        setting.server.address('shop', { user }),
      ]);
    as('shop', `SELECT pay('by-shop', 'bob', 'alice', 1)`);
    expect(as('reports', 'SELECT count(*) > 0 FROM cairn.transactions').trim()).toBe('t');
  });

  test('produces rows that can still be proved after the voters change', async () => {
    // The remaining voter is not a majority of the voters in block 0.
    await here('member', 'remove', 'orderer2,orderer3', '-c', 'mychannel');
    sql(`INSERT INTO cairn.outbox (id, payload) VALUES ('after-exchange', 'x')`);
    await isOrdered('after-exchange');
    expect(Number(sql('SELECT count(*) FROM cairn.handovers'))).toBeGreaterThan(0);
    await verify();
    await here('member', 'add', 'orderer2,orderer3', '-c', 'mychannel');
  }, 300_000);

  test('restores rows that a recovery lost', async () => {
    const { cluster } = setting;
    await cluster.stop('orderer1');
    sql(`INSERT INTO cairn.outbox (id, payload) VALUES ('lost-1', 'x'), ('lost-2', 'x')`);
    await isOrdered('lost-2');
    await setting.channel.submit(Uint8Array.of(0x1f, 0x8b, 0), { id: 'lost-binary' });
    await isOrdered('lost-binary');
    await Promise.all(['orderer2', 'orderer3'].map((name) => cluster.kill(name)));
    await cluster.start('orderer1');
    const first = sql(`SELECT min(block) FROM cairn.transactions WHERE id ~ 'lost'`);
    await here('recover', '-c', 'mychannel', '--yes');
    await command.kill();
    await startCommand();
    expect(await command.ended).toBe(1);
    const said = readFileSync(logFile(), 'utf8');
    const [, number = ''] = /no longer has blocks (\d+) to \d+/.exec(said) ?? [];
    expect(Number(number), said).toBeLessThanOrEqual(Number(first));
    sql(`INSERT INTO cairn.outbox (id, payload) VALUES ('lost-3', 'x')`);
    expect(sql(lost.replaceAll('120', number))).toBe('lost-binary|');
    const state = join(cluster.directory, 'mychannel.state');
    writeFileSync(state, await here('channel', 'info', '-c', 'mychannel', '--state'));
    await startCommand('--state', state);
    await isOrdered('lost-3');
    const ids = `SELECT id FROM cairn.transactions WHERE id ~ '^lost' ORDER BY block, index`;
    expect(sql(ids)).toBe('lost-1\nlost-2\nlost-3');
    await verify('--state', state);
  }, 300_000);
});
