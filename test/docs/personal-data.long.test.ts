/**
 * Runs docs/guides/personal-data.md, and the SQL of docs/guides/keys.md, against PostgreSQL and three
 * orderers.
 */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect } from 'vitest';
import { commandsIn, type LocalCluster, startLocalCluster } from '../cli/support.ts';
import { cairnProgram, environmentWithoutSettings } from '../support/command.ts';
import { type GuardedProcess, startGuarded } from '../support/guarded-process.ts';
import { findPostgres, type PostgresServer, startPostgres } from '../support/postgres-server.ts';
import { until } from '../support/until.ts';
import { checkout } from './checkout.ts';
import { story } from './story.ts';

function fencesIn(page: string, language: string): string[] {
  const text = readFileSync(join(checkout, 'docs', 'guides', page), 'utf8');
  const fences = [...text.matchAll(/^```(\w+)\n(.*?)^```$/gms)];
  return fences.flatMap(([, found, code = '']) => (found === language ? [code] : []));
}

const [schema = '', pay = '', read = '', audit = '', erase = '', reapply = ''] = fencesIn(
  'personal-data.md',
  'sql',
);
const [withoutDatabase = '', prove = '', freeze = '', remove = ''] = fencesIn(
  'personal-data.md',
  'sh',
);

describe.skipIf(findPostgres() === null)('in the guide', () => {
  let cluster: LocalCluster;
  let server: PostgresServer;
  let connector: GuardedProcess;
  let project: string;
  const sql = (statements: string) => server.sql(statements, 'shop');
  const done = (...words: string[]) => commandsIn(cluster.dir).done(...words);
  const verifyProof = () => shell(prove.split('\n').find((line) => line.includes('verify'))!);

  async function shell(script: string): Promise<string> {
    const env = {
      ...environmentWithoutSettings(),
      CAIRN_DIR: cluster.dir,
      PGHOST: '127.0.0.1',
      PGPORT: `${server.port}`,
      PGUSER: 'cairn',
      PATH: [join(project, 'bin'), server.programs, process.env.PATH].join(delimiter),
    };
    return (await promisify(execFile)('bash', ['-ec', script], { cwd: project, env })).stdout;
  }

  const filesWith = (text: string, directory: string): string[] =>
    readdirSync(directory, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => join(parentPath, name))
      .filter((path) => readFileSync(path).includes(text));

  beforeAll(async () => {
    [cluster, server] = await Promise.all([startLocalCluster(3), startPostgres()]);
    project = dirname(cluster.dir);
    mkdirSync(join(project, 'bin'));
    symlinkSync(cairnProgram, join(project, 'bin', 'cairn'));
    symlinkSync(join(checkout, 'node_modules'), join(project, 'node_modules'));
    server.sql('CREATE DATABASE shop');
    connector = await startGuarded({
      command: process.execPath,
      parameters: [
        cairnProgram,
        'postgres',
        server.address('shop'),
        '-c',
        'mychannel',
        '--dir',
        cluster.dir,
      ],
      outputFile: join(project, 'connector.log'),
      environment: environmentWithoutSettings(),
    });
    const hasOutbox = () => sql("SELECT to_regclass('cairn.outbox') IS NOT NULL") === 't';
    await until('the connector has created its tables', hasOutbox, 60_000);
    sql(schema);
  }, 180_000);
  afterAll(async () => {
    connector?.signal('SIGKILL');
    await Promise.all([cluster?.close(), server?.close()]);
  });

  const step = story('personal data is recorded, proved and erased');

  step('on keys, the SQL appends a version through the outbox', async () => {
    const [append = '', history = ''] = fencesIn('keys.md', 'sql');
    sql(append);
    await expect.poll(() => sql(history)).toMatch(/^1\|.*deposit-1/);
    expect(await done('history', 'account-8', '-c', 'mychannel')).toContain('deposit-1');
    expect(() => sql(append.slice(append.indexOf('BEGIN')))).toThrow('wallet_events_pkey');
  });

  step(
    'on personal data, erasable data is recorded and proved without reaching an orderer',
    async () => {
      sql(pay);
      await expect.poll(() => sql(read)).toBe('payment-17|5|Alice, 1 High Street');
      const hash = sql('SELECT hash FROM erasable');
      expect(await shell(prove)).toMatch(
        new RegExp(`payload .*${hash}[^]*^${hash}  payment-17.part`, 'm'),
      );
      expect(await shell(withoutDatabase)).toContain('payment-18 is transaction');
      expect(filesWith('High Street', cluster.dir)).toEqual([]);
    },
  );

  step('on personal data, a payment with a repeated id leaves no extra row', () => {
    expect(() => sql(pay)).toThrow('ERROR');
    expect(sql('SELECT count(*) FROM erasable')).toBe('1');
  });

  step(
    'on personal data, keep_erasable needs only the INSERT privilege, and hashes any text as sha256sum does',
    () => {
      const content = 'Zoë\r\n\\ 東京';
      const [hash, salt] = sql(`BEGIN; CREATE ROLE writer; GRANT INSERT ON erasable TO writer;
      SET ROLE writer; SELECT keep_erasable('p-7', E'Zoë\\r\\n\\\\ 東京'); RESET ROLE;
      SELECT salt FROM erasable WHERE person = 'p-7'; ROLLBACK`).split('\n');
      expect(hash).toBe(createHash('sha256').update(`${salt}\n${content}\n`).digest('hex'));
    },
  );

  step(
    'on personal data, the audit query finds modified content, and text moved from the content into the salt',
    async () => {
      const after = (change: string) =>
        sql(
          `BEGIN; ALTER TABLE erasable DROP CONSTRAINT erasable_check; ${change}; ${audit} ROLLBACK`,
        );
      expect(sql(audit)).toBe('');
      expect(after("UPDATE erasable SET content = 'Mallory'")).toBe('payment-17|modified');
      const longer = sql("BEGIN; SELECT keep_erasable('p-9', E'not\\npaid'); COMMIT");
      const shift =
        "UPDATE erasable SET salt = salt || E'\\nnot', content = 'paid' WHERE person = 'p-9'";
      sql(`INSERT INTO cairn.outbox (id, payload) VALUES ('payment-20', '{"to":"${longer}"}')`);
      await expect.poll(() => after(shift)).toBe('payment-20|modified');
    },
  );

  step(
    'on personal data, a person is erased, even after a restore, and everything still verifies',
    async () => {
      sql('CREATE TABLE backup AS TABLE erasable');
      sql(erase);
      expect([sql(read), sql(audit)]).toEqual(['payment-17|5|', 'payment-17|missing']);
      sql('INSERT INTO erasable TABLE backup ON CONFLICT DO NOTHING');
      await expect.poll(() => sql(reapply + read)).toBe('payment-17|5|');
      expect(await verifyProof()).toContain('payment-17 is transaction');
      const genesis = join(cluster.dir, 'channels', 'mychannel.genesis');
      await done('verify', '--postgres', server.address('shop'), '--genesis', genesis);
    },
  );

  step(
    'on personal data, a leaked secret is destroyed, and the other transactions are kept',
    async () => {
      const secret = 'password=correct-horse-battery';
      connector.signal('SIGKILL');
      await done('submit', '-c', 'mychannel', '--id', 'payment-19', secret);
      await shell(freeze);
      // Each orderer has the secret in its data file, and usually in its write-ahead log.
      expect(filesWith(secret, cluster.dir).length).toBeGreaterThanOrEqual(3);
      writeFileSync(join(project, 'copy.mjs'), fencesIn('personal-data.md', 'js')[0]!);
      await shell(`node copy.mjs\n${remove.trim()} --yes`);
      for (const { name } of cluster.clusterJson().orderers) {
        const data = join(cluster.dir, 'data', name);
        await done('orderer', 'backup', name);
        const [backup = ''] = readdirSync(join(data, 'backups'));
        await done('orderer', 'stop', name);
        await done('orderer', 'restore', join(data, 'backups', backup), name, '--force');
        await done('orderer', 'start', name);
        const leftovers = readdirSync(data).filter((file) => /^(backups$|replaced-)/.test(file));
        for (const file of leftovers) rmSync(join(data, file), { recursive: true });
      }
      expect(filesWith(secret, cluster.dir)).toEqual([]);
      expect(await done('fetch', 'payment-19', '-c', 'mychannel-2')).toContain('{"removed":true}');
      expect(await done('history', 'account-8', '-c', 'mychannel-2')).toContain('deposit-1');
      const kept =
        'cairn verify --proof payment-17.tlog-proof --genesis mychannel.genesis --state mychannel.state';
      expect(await shell(kept)).toContain('payment-17 is transaction');
    },
  );
});
