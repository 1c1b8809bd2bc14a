/**
 * Opens a connection as libpq does: it tries each host in turn, prefers TLS, and reads the files in
 * `~/.postgresql` and `~/.pgpass`. Files are read for each connection, so they can be rotated.
 *
 * Two rules are stricter than in libpq. `sslmode=require` verifies the certificate, as it did in
 * release 0.5, and a certificate that fails verification never causes a fallback to plaintext.
 */
import { existsSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import type { ConnectionOptions, SecureVersion } from 'node:tls';
import { isWindows } from '@cairn/platform/system';
import { readTextOrFail } from '@cairn/toolkit';
import pg from 'pg';
import { badConnectionString, type Settings } from './connection-string.ts';
import { connectionError, isTransient, PostgresError, UNAVAILABLE } from './errors.ts';

const CONNECT_TIMEOUT_SECONDS = 10;
/** Node.js fires a timer immediately if its delay exceeds this limit. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** The condition that a server must meet for each value of `target_session_attrs`. */
const SESSION_CONDITIONS: Settings = {
  'read-write': "current_setting('transaction_read_only') = 'off'",
  'read-only': "current_setting('transaction_read_only') = 'on'",
  primary: 'NOT pg_is_in_recovery()',
  standby: 'pg_is_in_recovery()',
};

export async function connect(settings: Settings): Promise<pg.Client> {
  const hosts = (settings.host ?? '').split(',');
  const ports = (settings.port ?? '').split(',');
  const isPort = (port: string): boolean => /^\d*$/.test(port) && Number(port) < 2 ** 16;
  if (!ports.every(isPort) || ![1, hosts.length].includes(ports.length)) {
    throw badConnectionString(
      'Each database host needs a port from 1 to 65535, or none. In a URL, percent-encode "/" and "?" in the password.',
    );
  }
  const failures: PostgresError[] = [];
  for (const [at, name] of hosts.entries()) {
    const host = name || 'localhost';
    const port = (ports[at] ?? ports[0]) || '5432';
    try {
      return await logIn({ ...settings, host, port });
    } catch (error) {
      failures.push(connectionError(error, `${host}:${port}`));
      if (!isTransient(failures.at(-1))) throw failures.at(-1);
    }
  }
  const message = failures.map((failure) => failure.message).join(' ');
  throw new PostgresError(failures[0]!.code, message, UNAVAILABLE);
}

function logIn(settings: Settings): Promise<pg.Client> {
  const { password, literalPassword = password } = settings;
  return negotiate(settings).catch((error) => {
    // Retry only after a wrong password, which PostgreSQL reports as SQLSTATE class 28 and
    // connection poolers report as 08P01.
    if (literalPassword === password || !/^(28|08P01)/.test(error.code)) throw error;
    return negotiate({ ...settings, password: literalPassword });
  });
}

/**
 * With `prefer` and `allow`, tries both TLS and plaintext if the server rejects the first choice.
 */
async function negotiate(settings: Settings): Promise<pg.Client> {
  const { sslmode, host } = settings;
  if (sslmode === 'disable' || host!.startsWith('/')) return await open(settings, false);
  const isTlsFirst = sslmode !== 'allow';
  return await open(settings, isTlsFirst).catch((first) => {
    const isDenied = first.code === '28000';
    const isDeclined = isDenied || /not support SSL|^ERR_SSL_/.test(first.code ?? first.message);
    if (!isDeclined || (isTlsFirst && sslmode !== 'prefer')) throw first;
    return open(settings, !isTlsFirst).catch((second) => {
      throw isDenied && second.code !== '28P01' && !second.exitCode ? first : second;
    });
  });
}

async function open(settings: Settings, usesTls: boolean): Promise<pg.Client> {
  const { host, port, user, dbname, options, target_session_attrs: wanted = 'any' } = settings;
  const needsBinding = settings.channel_binding === 'require';
  let offersBinding = false;
  let isBound = false;
  const requireBinding = (isAvailable: boolean): void => {
    if (!needsBinding || isAvailable) return;
    const message = 'channel_binding=require needs a server that uses TLS and SCRAM passwords.';
    throw new PostgresError('DATABASE_REFUSED', message);
  };
  const timeoutSeconds = Number(settings.connect_timeout) || CONNECT_TIMEOUT_SECONDS;
  const client: pg.Client = new pg.Client({
    host,
    port: Number(port),
    user,
    database: dbname,
    options,
    keepAlive: true,
    application_name: settings.application_name ?? 'cairn',
    connectionTimeoutMillis: Math.min(1_000 * timeoutSeconds, TIMER_MS_MAX),
    ssl: usesTls && tlsOptionsOf(settings),
    sslnegotiation: usesTls && settings.sslnegotiation === 'direct' ? 'direct' : 'postgres',
    enableChannelBinding: needsBinding,
    password: () => {
      requireBinding(usesTls && offersBinding);
      return settings.password ?? passwordFromFile(client, settings.passfile);
    },
  });
  // Unlike libpq, the `pg` library reads PGREPLICATION, and has no option that overrides it.
  Object(client).connectionParameters.replication = undefined;
  // An error event without a listener would crash the process. The next query reports the error.
  client.on('error', () => {});
  client.connection.on('authenticationSASL', ({ mechanisms }) => {
    offersBinding = mechanisms.includes('SCRAM-SHA-256-PLUS');
  });
  client.connection.on('authenticationSASLFinal', () => {
    isBound = offersBinding;
  });
  try {
    await client.connect();
    requireBinding(isBound);
    if (wanted === 'any') return client;
    if ((await client.query(`SELECT WHERE ${SESSION_CONDITIONS[wanted]}`)).rowCount) return client;
    throw new Error(`the server does not match target_session_attrs=${wanted}`);
  } catch (error) {
    client.connection.stream.destroy();
    throw error;
  }
}

function tlsOptionsOf(settings: Settings): ConnectionOptions {
  const read = (path: string | undefined, defaultName: string): string | undefined => {
    const usual = join(homedir(), '.postgresql', defaultName);
    return path === undefined && !existsSync(usual) ? undefined : readTextOrFail(path ?? usual);
  };
  const { sslmode, sslrootcert } = settings;
  const ca = sslrootcert === 'system' ? undefined : read(sslrootcert, 'root.crt');
  const isOptional = sslmode === 'prefer' || sslmode === 'allow';
  // Anyone can get a certificate from a public CA, so the host name check can be skipped only with
  // a private CA.
  const skipsName = ca !== undefined && (isOptional || sslmode === 'verify-ca');
  return {
    ca,
    crl: read(settings.sslcrl, 'root.crl'),
    cert: read(settings.sslcert, 'postgresql.crt'),
    key: read(settings.sslkey, 'postgresql.key'),
    passphrase: settings.sslpassword,
    minVersion: settings.ssl_min_protocol_version as SecureVersion | undefined,
    rejectUnauthorized: sslmode !== 'no-verify' && (!isOptional || ca !== undefined),
    ...(skipsName && { checkServerIdentity: () => undefined }),
  };
}

/** Like libpq, ignores a file that other users can read, and treats a socket as `localhost`. */
function passwordFromFile(client: pg.Client, path = join(homedir(), '.pgpass')): string {
  const { host, port, database, user } = client;
  const mode = statSync(path, { throwIfNoEntry: false })?.mode;
  const isPrivate = mode !== undefined && (isWindows() || (mode & 0o077) === 0);
  const wanted = [[host, host.startsWith('/') && 'localhost'], [`${port}`], [database], [user]];
  for (const line of isPrivate ? readTextOrFail(path).split(/\r?\n/) : []) {
    const fields = [...line.matchAll(/((?:\\.|[^:])*)(?::|$)/g)];
    const values = fields.map(([, field]) => field!.replace(/\\(.)/g, '$1'));
    const isMatch = wanted.every((names, at) => ['*', ...names].includes(values[at] ?? ''));
    if (isMatch && values[4]) return values[4];
  }
  const message = `The database requires a password for the user ${user}. Set PGPASSWORD, or add a line for ${host}:${port} to ${path}, which must have mode 0600.`;
  throw new PostgresError('DATABASE_REFUSED', message);
}
