/**
 * Mirrors a channel in PostgreSQL tables: submit with INSERT, read with SELECT, and verify the
 * rows.
 */
export { Database } from './database.ts';
export { PostgresError, toPostgresError } from './errors.ts';
export { postgresMetrics, startOperations } from './operations.ts';
export { type RunOptions, runPostgres } from './run.ts';
export { checkSchemaName } from './schema.ts';
export { blocksBehind, type TablesStatus, tablesStatus } from './status.ts';
export { type TablesAudit, type TablesFault, verifyTables } from './verify.ts';
