/** Classifies database errors as fatal or transient, and explains them to the user. */
import {
  classifyError,
  exitCodes,
  type NetworkFailure,
  networkFailure,
  OperationalError,
} from '@cairn/platform';

const REJECTED = exitCodes.rejected;
export const UNAVAILABLE = exitCodes.unavailable;

/**
 * An error whose message states the problem and the remedy. The CLI prints it and exits with
 * `exitCode`. If that code is `UNAVAILABLE`, a running connector retries instead.
 */
export class PostgresError extends OperationalError {
  override readonly name = 'PostgresError';
  readonly code: string;
  readonly exitCode: number;

  constructor(code: string, message: string, exitCode: number = REJECTED) {
    super(message);
    this.code = code;
    this.exitCode = exitCode;
  }
}

/** Another instance has taken over the lease. */
export class LeaseLost extends Error {}

/**
 * The transient SQLSTATEs: connection failures (08), a block that another instance already wrote
 * (23505 in `blocks`), a demoted primary and transaction timeouts (25), transaction conflicts (40),
 * insufficient disk space, memory or connections (53), locks (55006, 55P03), shutdowns and canceled
 * queries (57), system errors (58), and an expired snapshot (72).
 */
const TRANSIENT_SQL_STATES = /^(08|23505blocks$|25|40|53|55006|55P03|57|58|72)/;

/** Remedies, keyed by SQLSTATE followed by the table name, if the error has one. */
const REMEDIES: Readonly<Record<string, string>> = {
  '25006':
    ' The server is a replica, or default_transaction_read_only is on for this role or database.',
  '42P01':
    ' Run "cairn postgres" to create the tables in this database, in the schema given by --schema.',
  '42P07': ' Choose another schema with --schema.',
  '42501': ' Grant the privilege, or connect as the role that owns the tables.',
  '53300': ' The connector needs up to 5 connections.',
};

const sqlStateOf = (error: unknown): string => `${Object(error).code}${Object(error).table ?? ''}`;

/** Returns the reason why the database is unreachable, or null for any other error. */
function connectionFailureOf(error: unknown): NetworkFailure | null {
  const { code, syscall, message } = Object(error) as Record<string, unknown>;
  // Errors raised by the `pg` library itself have no code.
  const said = code === undefined ? String(message) : '';
  if (/timeout/i.test(said)) return networkFailure('silent');
  if (/not support SSL/i.test(said)) return networkFailure('notSecure');
  const found = classifyError(error);
  const isOfConnection = syscall !== undefined || /connection|queryable/i.test(said);
  return found.cause !== 'other' || isOfConnection ? found : null;
}

/** Returns false for errors that need an administrator, such as a wrong password. */
export function isTransient(error: unknown): boolean {
  if (error instanceof OperationalError) return error.exitCode === UNAVAILABLE;
  const { severity } = Object(error) as Record<string, unknown>;
  if (severity !== undefined) return TRANSIENT_SQL_STATES.test(sqlStateOf(error));
  return error instanceof LeaseLost || connectionFailureOf(error) !== null;
}

const PRIVATE_CA_REMEDY =
  ' If the server uses a private CA, set PGSSLROOTCERT or add "sslrootcert=FILE" to the database URL. Cairn verifies the certificate even with sslmode=require; sslmode=no-verify only encrypts.';

function unreachable({ cause, text }: NetworkFailure, where = ''): PostgresError {
  const remedy = cause === 'notTrusted' ? PRIVATE_CA_REMEDY : '';
  const sentence = `Cannot connect to the database${where}: ${text}.${remedy}`;
  return new PostgresError('DATABASE_UNREACHABLE', sentence, UNAVAILABLE);
}

/** Converts a database error to a `PostgresError`. Other errors are returned unchanged. */
export function toPostgresError(error: unknown): unknown {
  if (error instanceof OperationalError) return error;
  const { severity, message, hint, where } = Object(error) as Record<string, unknown>;
  if (severity !== undefined) {
    // The remedies do not apply to an error inside a function, such as a user's trigger.
    const inside = /function \S+\(.*\)(?= line)/.exec(String(where));
    const remedy = (inside ? null : REMEDIES[sqlStateOf(error)]) ?? (hint ? ` ${hint}` : '');
    const said = `PostgreSQL reported: ${message}${inside ? ` (in the ${inside})` : ''}.${remedy}`;
    return new PostgresError('DATABASE_REFUSED', said, isTransient(error) ? UNAVAILABLE : REJECTED);
  }
  const found = connectionFailureOf(error);
  return found === null ? error : unreachable(found);
}

/** Explains a connection failure. No error that the library throws here counts as internal. */
export function connectionError(error: unknown, server: string): PostgresError {
  const { severity } = Object(error) as Record<string, unknown>;
  if (error instanceof OperationalError || severity !== undefined)
    return toPostgresError(error) as PostgresError;
  return unreachable(connectionFailureOf(error) ?? classifyError(error), ` at ${server}`);
}
