/** What ends the command, and what passes by itself. */
import { type Trouble, trouble, troubleOf } from '@cairn/platform';

/** For people: one sentence and what to do. The command line prints it and ends with the exit code. */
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

/** Another command works now. */
export class LeaseLost extends Error {}

/**
 * Classes of SQLSTATE that pass: connections (08), a primary that is none any more (25006), a block that another command has
 * written (23), conflicts (40), no room or no memory (53), locks (55), shutdowns and cancelled queries (57), the system (58).
 */
const PASSING = /^(08|23|25006|40|53|55|57|58)/;

/** By SQLSTATE, and by the table if the error names one. None of these passes by itself. */
const REMEDIES: Readonly<Record<string, string>> = {
  '42P01':
    ' "cairn postgres" makes the tables in this database, in the schema that --schema names.',
  '42P07': ' Name another schema with --schema.',
  '23505transactions':
    ' Delete the rows that "cairn verify --postgres" calls too many: programs insert into outbox, never into transactions.',
};

const remedyFor = (error: unknown): string =>
  REMEDIES[`${Object(error).code}${Object(error).table ?? ''}`] ?? '';

/** Why the database cannot be reached; null for any other error. */
function troubleWith(error: unknown): Trouble | null {
  const { code, syscall, message } = Object(error) as Record<string, unknown>;
  // The library reports its own findings without a code.
  const said = code === undefined ? String(message) : '';
  if (/timeout/i.test(said)) return trouble('silent');
  if (/not support SSL/i.test(said)) return trouble('notSecure');
  const found = troubleOf(error);
  const isOfConnection = syscall !== undefined || /connection|queryable/i.test(said);
  return found.cause !== 'other' || isOfConnection ? found : null;
}

/** False for an error that an administrator has to end, such as a wrong password. */
export function passes(error: unknown): boolean {
  if (error instanceof PostgresError) return false;
  const { code, severity } = Object(error) as Record<string, unknown>;
  if (severity !== undefined) return PASSING.test(String(code)) && remedyFor(error) === '';
  return error instanceof LeaseLost || troubleWith(error) !== null;
}

const [REFUSED, UNAVAILABLE] = [1, 4];

const AUTHORITY =
  ' If a company signs its own certificates: name the file of its authority at the end of the address, "?sslmode=verify-full&sslrootcert=FILE".';

/** An error of the database as a sentence. Others stay as they are. */
export function explained(error: unknown): unknown {
  if (error instanceof PostgresError) return error;
  const { severity, message } = Object(error) as Record<string, unknown>;
  if (severity !== undefined) {
    const said = `PostgreSQL says: ${message}.${remedyFor(error)}`;
    return new PostgresError('DATABASE_REFUSED', said, passes(error) ? UNAVAILABLE : REFUSED);
  }
  const found = troubleWith(error);
  if (found === null) return error;
  const remedy = found.cause === 'notTrusted' ? AUTHORITY : '';
  const sentence = `The database cannot be used: ${found.text}.${remedy}`;
  return new PostgresError('DATABASE_UNREACHABLE', sentence, UNAVAILABLE);
}
