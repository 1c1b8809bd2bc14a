/** Connection strings against a real server with TLS and passwords, compared with psql. */
import { spawnSync } from 'node:child_process';
import { chmodSync, chownSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { makeAuthority } from '@cairn/test/support/authority';
import {
  findPostgres,
  type PostgresServer,
  startPostgres,
} from '@cairn/test/support/postgres-server';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { arrayOf } from '../src/database.ts';
import { Database, type PostgresError, toPostgresError } from '../src/index.ts';

const usesTls = `SELECT CASE WHEN ssl THEN 'TLS' ELSE 'plaintext' END AS transport FROM pg_stat_ssl WHERE pid = pg_backend_pid()`;

describe.skipIf(findPostgres() === null)('a connection string', () => {
  let server: PostgresServer;
  let plain: PostgresServer;
  const warnings: Error[] = [];

  beforeAll(async () => {
    [server, plain] = await Promise.all([startPostgres(), startPostgres()]);
    const { directory } = server;
    const authority = makeAuthority(directory);
    makeAuthority(directory, 'other');
    const { certFile, keyFile } = authority.certify('server', 'DNS:localhost');
    authority.certify('certified', 'DNS:certified');
    const { uid, gid } = statSync(directory);
    chownSync(keyFile, uid, gid);
    const rules = [
      ...[
        'host all cairn all trust',
        'hostssl all secure all trust',
        'hostnossl all clear all trust',
      ],
      ...[
        'host all shop,plus,space all scram-sha-256',
        'host all legacy all password',
        'hostssl all certified all cert',
      ],
    ];
    writeFileSync(join(directory, 'data', 'pg_hba.conf'), rules.join('\n'));
    server.sql(`SET password_encryption = 'scram-sha-256';
      CREATE USER secure; CREATE USER clear; CREATE USER certified;
      CREATE USER shop PASSWORD 'a:b'; CREATE USER legacy PASSWORD 'a:b';
      CREATE USER plus PASSWORD '1?a+b'; CREATE USER space PASSWORD 'a b';
      ALTER SYSTEM SET ssl = on; ALTER SYSTEM SET ssl_ca_file = '${authority.caFile}';
      ALTER SYSTEM SET ssl_cert_file = '${certFile}'; ALTER SYSTEM SET ssl_key_file = '${keyFile}';
      ALTER SYSTEM SET unix_socket_directories = '${directory}'`);
    await server.kill();
    writeFileSync(
      join(directory, 'data', 'pg_hba.conf'),
      [...rules, 'local all all trust'].join('\n'),
    );
    await server.start();
    plain.sql('ALTER ROLE cairn SET default_transaction_read_only = on');
    for (const [name, mode] of [
      ['pgpass', 0o600],
      ['public', 0o644],
    ] as const) {
      writeFileSync(
        join(directory, name),
        `# A comment\n*:1:*:shop:wrong\nlocalhost:*:postgres:shop:a\\:b\n`,
      );
      chmodSync(join(directory, name), mode);
    }
    vi.stubEnv('HOME', directory);
    process.on('warning', (warning) => warnings.push(warning));
  });
  afterAll(async () => {
    vi.unstubAllEnvs();
    await Promise.all([server?.close(), plain?.close()]);
  });

  const expand = (text: string): string =>
    text
      .replaceAll('SERVER', `localhost:${server.port}`)
      .replaceAll('PORT', `${server.port}`)
      .replaceAll('PLAIN', `localhost:${plain.port}`)
      .replaceAll('DIR', server.directory);

  /**
   * Returns two results: the transport or error message from Cairn, and the transport or "fails"
   * from psql.
   */
  async function connectBoth(target: string, variable = ''): Promise<[string, string]> {
    const url = `postgres://${expand(target)}`;
    const variables = {
      PGDATABASE: 'postgres',
      ...(variable && Object.fromEntries([expand(variable).split('=')])),
    };
    const database = new Database(url, 'cairn', variables);
    const ours = await database.query(usesTls).then(
      ([row]) => String(row?.transport),
      (error) => {
        expect(toPostgresError(error)).toHaveProperty('exitCode');
        return (toPostgresError(error) as PostgresError).message;
      },
    );
    await database.close();
    const env = { HOME: server.directory, ...variables };
    const psql = spawnSync(join(server.programs, 'psql'), ['-XAtwc', usesTls, url], { env });
    return [ours, String(psql.stdout).trim() || 'fails'];
  }

  test.each([
    ['cairn@SERVER', '', 'TLS'],
    ['cairn@PLAIN', '', 'plaintext'],
    ['cairn@PLAIN?sslmode=prefer', '', 'plaintext'],
    ['cairn@SERVER', 'PGSSLMODE=disable', 'plaintext'],
    ['cairn@SERVER?sslmode=allow', '', 'plaintext'],
    ['secure@SERVER?sslmode=allow', '', 'TLS'],
    ['clear@SERVER', '', 'plaintext'],
    ['cairn@SERVER?sslmode=verify-full', 'PGSSLROOTCERT=DIR/ca.pem', 'TLS'],
    ['cairn@SERVER?sslmode=require&sslrootcert=DIR/ca.pem', '', 'TLS'],
    ['cairn@127.0.0.1:PORT?sslmode=verify-ca', 'PGSSLROOTCERT=DIR/ca.pem', 'TLS'],
    [
      'certified@SERVER?sslcert=DIR/certified.pem&sslkey=DIR/certified.key',
      'PGSSLROOTCERT=DIR/ca.pem',
      'TLS',
    ],
    ['shop@SERVER', 'PGPASSFILE=DIR/pgpass', 'TLS'],
    ['shop@SERVER?channel_binding=require', 'PGPASSWORD=a:b', 'TLS'],
    ['cairn@?host=DIR&port=PORT&sslmode=require', '', 'plaintext'],
    ['plus@SERVER/postgres?password=1?a+b', '', 'TLS'],
    ['plus:1?a+b@SERVER/postgres', '', 'TLS'],
    ['cairn@SERVER', 'PGSSL=false', 'TLS'],
    ['cairn@PLAIN,SERVER', '', 'plaintext'],
    ['cairn@PLAIN,SERVER?target_session_attrs=read-write', '', 'TLS'],
    ['cairn@?host=DIR/absent,localhost&port=PORT', '', 'TLS'],
  ])('%s with "%s" connects like psql', async (target, variable, transport) => {
    expect(await connectBoth(target, variable)).toEqual([transport, transport]);
    expect(warnings).toEqual([]);
  });

  test.each([
    ['shop@SERVER', '', 'requires a password for the user shop'],
    ['legacy@SERVER', '', 'requires a password for the user legacy'],
    ['shop@SERVER', 'PGPASSFILE=DIR/public', 'mode 0600'],
    ['shop@SERVER', 'PGPASSWORD=wrong', 'password authentication failed'],
    ['secure@SERVER?sslmode=disable', '', 'pg_hba.conf'],
    ['cairn@PLAIN?sslmode=require', '', 'does not speak TLS'],
    ['cairn@SERVER?sslmode=verify-full', 'PGSSLROOTCERT=DIR/other.pem', 'not trusted'],
    ['cairn@127.0.0.1:PORT?sslmode=verify-full', 'PGSSLROOTCERT=DIR/ca.pem', 'not trusted'],
    ['cairn@SERVER?sslrootcert=system&sslmode=verify-full', '', 'not trusted'],
    ['cairn@SERVER?sslmode=verify-ca&sslrootcert=DIR/absent', '', 'Cannot read'],
    ['certified@SERVER?sslcert=DIR/certified.pem&sslkey=DIR/pgpass', '', 'Cannot connect'],
    ['cairn@SERVER?channel_binding=require', '', 'channel_binding=require needs'],
    ['legacy@SERVER?channel_binding=require', 'PGPASSWORD=a:b', 'channel_binding=require needs'],
    ['cairn@PLAIN,SERVER?target_session_attrs=standby', '', 'target_session_attrs=standby'],
    ['cairn@localhost:99999', '', 'needs a port'],
  ])('%s with "%s" fails like psql', async (target, variable, reason) => {
    expect(await connectBoth(target, variable)).toEqual([expect.stringContaining(reason), 'fails']);
  });

  test('still reads "+" in a query as a space, unlike psql', async () => {
    expect(await connectBoth('space@SERVER/postgres?password=a+b')).toEqual(['TLS', 'fails']);
  });

  test('ignores PGREPLICATION, like psql', async () => {
    vi.stubEnv('PGREPLICATION', '1');
    expect(await connectBoth('cairn@SERVER', 'PGREPLICATION=1')).toEqual(['TLS', 'TLS']);
    vi.stubEnv('PGREPLICATION', undefined);
  });

  test('carries an array literal with the same value as the encoder of pg', async () => {
    const database = new Database(`postgres://${expand('cairn@PLAIN')}/postgres`, 'cairn', {});
    for (const numbers of [[], [0], [-1, 1_766_530_800_000, Number.MAX_SAFE_INTEGER]]) {
      const query = 'SELECT $1::bigint[] = $2::bigint[] AS same';
      expect(await database.query(query, [arrayOf(numbers), numbers])).toEqual([{ same: true }]);
    }
    await database.close();
  });

  test('is stricter than psql about certificates', async () => {
    const untrusted = expect.stringContaining('not trusted');
    expect(await connectBoth('cairn@SERVER?sslmode=require')).toEqual([untrusted, 'TLS']);
    const other = 'PGSSLROOTCERT=DIR/other.pem';
    expect(await connectBoth('cairn@SERVER', other)).toEqual([untrusted, 'plaintext']);
    expect((await connectBoth('cairn@SERVER?sslmode=no-verify'))[0]).toBe('TLS');
  });
});
