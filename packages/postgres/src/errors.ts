/** Classifies database errors as fatal or transient, and explains them to the user. */
import { classifyError, type NetworkFailure, networkFailure } from '@cairn/platform';

/**
 * An error whose message states the problem and the remedy. The CLI prints it and exits with
 * `exitCode`.
 */
export class PostgresError extends Error {
  override readonly name = 'PostgresError';
  readonly code: string;
  readonly exitCode: number;

  constructor(code: string, message: string, exitCode = 1) {
    super(message);
    this.code = code;
    this.exitCode = exitCode;
  }
}

/** Another instance has taken over the lease. */
export class LeaseLost extends Error {}

/**
 * The transient SQLSTATE classes: connection failures (08), a demoted primary (25006), a block that
 * another instance already wrote (23), transaction conflicts (40), insufficient disk space or
 * memory (53), locks (55), shutdowns and canceled queries (57), and system errors (58).
 */
const TRANSIENT_STATES = /^(08|23|25006|40|53|55|57|58)/;

/**
 * Remedies for permanent errors, keyed by SQLSTATE followed by the table name, if the error has
 * one.
 */
const REMEDIES: Readonly<Record<string, string>> = {
  '42P01':
    ' Run "cairn postgres" to create the tables in this database, in the schema given by --schema.',
  '42P07': ' Choose another schema with --schema.',
  '23505transactions':
    ' Delete the rows that "cairn verify --postgres" reports as unexpected. Applications must insert into outbox, never into transactions.',
};

const remedyFor = (error: unknown): string =>
  REMEDIES[`${Object(error).code}${Object(error).table ?? ''}`] ?? '';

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
  if (error instanceof PostgresError) return false;
  const { code, severity } = Object(error) as Record<string, unknown>;
  if (severity !== undefined) return TRANSIENT_STATES.test(String(code)) && remedyFor(error) === '';
  return error instanceof LeaseLost || connectionFailureOf(error) !== null;
}

const [REFUSED, UNAVAILABLE] = [1, 4];

const PRIVATE_CA_REMEDY =
  ' If the server uses a private CA, append "?sslmode=verify-full&sslrootcert=FILE" to the database URL.';

/** Converts a database error to a `PostgresError`. Other errors are returned unchanged. */
export function explained(error: unknown): unknown {
  if (error instanceof PostgresError) return error;
  const { severity, message } = Object(error) as Record<string, unknown>;
  if (severity !== undefined) {
    const said = `PostgreSQL reported: ${message}.${remedyFor(error)}`;
    return new PostgresError('DATABASE_REFUSED', said, isTransient(error) ? UNAVAILABLE : REFUSED);
  }
  const found = connectionFailureOf(error);
  if (found === null) return error;
  const remedy = found.cause === 'notTrusted' ? PRIVATE_CA_REMEDY : '';
  const sentence = `Cannot connect to the database: ${found.text}.${remedy}`;
  return new PostgresError('DATABASE_UNREACHABLE', sentence, UNAVAILABLE);
}
