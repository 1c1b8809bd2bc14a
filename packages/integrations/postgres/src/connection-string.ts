/**
 * Parses connection strings and `PG*` environment variables as libpq does. The parser of the `pg`
 * library accepts only one host, and silently ignores security options that it does not know.
 *
 * Error messages never include the whole string, because it may contain a password.
 */
import { unescape as decode } from 'node:querystring';
import { PostgresError } from './errors.ts';

/** Connection options, by their libpq names. */
export type Settings = Readonly<Record<string, string | undefined>>;

/** The supported options that accept any value. */
const FREE_FORM_OPTIONS = [
  'host',
  'port',
  'dbname',
  'user',
  'password',
  'passfile',
  'application_name',
  'options',
  'connect_timeout',
  'sslrootcert',
  'sslcert',
  'sslkey',
  'sslpassword',
  'sslcrl',
];

/**
 * The supported values of each option. `ssl` and `no-verify` come from the `pg` library, and worked
 * in release 0.5.
 */
const OPTION_CHOICES: Readonly<Record<string, readonly string[]>> = {
  sslmode: ['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full', 'no-verify'],
  ssl: ['true', '1', '0', 'no-verify'],
  ssl_min_protocol_version: ['TLSv1.2', 'TLSv1.3'],
  sslnegotiation: ['postgres', 'direct'],
  channel_binding: ['disable', 'prefer', 'require'],
  gssencmode: ['disable', 'prefer'],
  target_session_attrs: ['any', 'read-write', 'read-only', 'primary', 'standby'],
  sslsni: ['1'],
  sslcompression: ['0'],
  sslcertmode: ['allow'],
  requiressl: ['0'],
  service: [],
  hostaddr: [],
  require_auth: [],
  requirepeer: [],
  sslcrldir: [],
};

/**
 * Matches unknown options that must be rejected. All other unknown options are ignored, because
 * ORMs add their own options to a shared URL.
 */
const SECURITY_OPTION = /ssl|tls|gss|krb|auth|scram|binding|require/i;

const IRREGULAR_VARIABLES: Settings = {
  dbname: 'PGDATABASE',
  application_name: 'PGAPPNAME',
  connect_timeout: 'PGCONNECT_TIMEOUT',
};

const URL_PARTS = /^postgres(?:ql)?:\/\/(?:([^:/?]*)(?::([^/?]*))?@)?([^/?]*)\/?([^?]*)\??(.*)$/s;
const KEYWORD_PAIR = /\s*(\w+)\s*=\s*(?:'((?:\\.|[^'\\])*)'|(?!')((?:\\.|[^\s\\])*))\s*/gy;
/**
 * Matches a bare database name. It excludes the punctuation of URLs, so that a URL with an unknown
 * scheme is not printed as a database name along with its password.
 */
const DATABASE_NAME = /^[^\s=:/@][^=:/@]*$/;
/**
 * Matches the `user:password@` part of a URL even if it contains "?". As in release 0.6, the "?" in
 * `host:5432?user=a@b` starts a query instead.
 */
const USER_INFO_WITH_QUERY_MARK =
  /(?<=^postgres(?:ql)?:\/\/)(?!(?:\[[^\]]*\]|[^:?@[]|:\d*(?=[,?]))*\?[^@]*=)[^/@]*@/;

export const badConnectionString = (message: string): PostgresError =>
  new PostgresError('BAD_DATABASE_URL', message, 2);

function pairsIn(text: string): string[][] {
  if (DATABASE_NAME.test(text)) return [['dbname', text]];
  const [isUrl, user = '', password = '', hosts = '', dbname = '', query = ''] =
    URL_PARTS.exec(
      text.replace(USER_INFO_WITH_QUERY_MARK, (info) => info.replaceAll('?', '%3F')),
    ) ?? [];
  if (!isUrl) {
    if (text.trim() === '' || text.replace(KEYWORD_PAIR, '') !== '') {
      throw badConnectionString('The database must be a URL like postgres://shop@127.0.0.1/shop.');
    }
    const pairs = [...text.matchAll(KEYWORD_PAIR)];
    return pairs.map((pair) => [pair[1]!, (pair[2] ?? pair[3]!).replace(/\\(.)/g, '$1')]);
  }
  const servers = hosts.split(',').map((each) => /^\[?(.*?)\]?(?::([^:\]]*))?$/s.exec(each)!);
  const [host, port] = [1, 2].map((at) => servers.map((server) => server[at] ?? '').join());
  const parts = Object.entries({ user, password, host: host!, port: port!, dbname });
  // libpq treats "+" in the query string literally, but earlier Cairn releases read it as a space.
  // The connector tries both forms of the password.
  const literal = new URLSearchParams(query.replaceAll('+', '%2B')).getAll('password').at(-1);
  return [
    ...parts.map(([name, value]) => [name, decode(value)]),
    ...new URLSearchParams(query),
    ['literalPassword', literal ?? ''],
  ];
}

/** Throws if the string is malformed, or requests a protection that Cairn cannot provide. */
export function parseConnectionString(text: string, environment: Settings): Settings {
  const given: Settings = Object.fromEntries(pairsIn(text).filter(([, value]) => value !== ''));
  const settings = { ...given };
  for (const name of [...FREE_FORM_OPTIONS, ...Object.keys(OPTION_CHOICES)]) {
    const variable = IRREGULAR_VARIABLES[name] ?? `PG${name.replaceAll('_', '').toUpperCase()}`;
    // libpq has no `ssl` option, so ignore PGSSL, which must be meant for another program.
    if (name !== 'ssl' && environment[variable]) settings[name] ??= environment[variable];
  }
  for (const [name, value = ''] of Object.entries(settings)) {
    const choices = Object.hasOwn(OPTION_CHOICES, name) ? OPTION_CHOICES[name] : undefined;
    const isFree = FREE_FORM_OPTIONS.includes(name) || !SECURITY_OPTION.test(name);
    if (choices?.includes(value) ?? isFree) continue;
    const advice = choices?.length ? `=${value}. Use one of: ${choices.join(', ')}` : '. Remove it';
    throw badConnectionString(`Cairn cannot honor the connection option ${name}${advice}.`);
  }
  return { ...settings, sslmode: sslModeOf(given, settings) };
}

/**
 * Returns the effective `sslmode`. Release 0.5 verified the certificate for some URLs that have no
 * `sslmode`, and those URLs keep that protection.
 */
function sslModeOf(given: Settings, { sslmode, sslrootcert, sslnegotiation }: Settings): string {
  if (sslrootcert === 'system' && (sslmode ?? 'verify-full') !== 'verify-full') {
    throw badConnectionString('sslrootcert=system requires sslmode=verify-full.');
  }
  const { ssl, sslcert, uselibpqcompat } = given;
  if (given.sslmode === undefined && ssl !== undefined) {
    return { '0': 'disable', 'no-verify': 'no-verify' }[ssl] ?? 'require';
  }
  if (sslmode === 'require' && uselibpqcompat === 'true') {
    return sslrootcert === undefined ? 'no-verify' : 'verify-ca';
  }
  const needsTls = sslrootcert === 'system' || sslnegotiation === 'direct';
  return sslmode ?? (needsTls || given.sslrootcert || sslcert ? 'require' : 'prefer');
}
