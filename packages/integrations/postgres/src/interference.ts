/**
 * Finds policies, triggers and other objects that a database's owner has added to the tables, and
 * that block the connector or hide rows from it. PostgreSQL does not always raise an error for
 * these objects, and its errors do not identify the index or trigger that failed.
 */
import type { Queries } from './database.ts';
import { PostgresError, UNAVAILABLE } from './errors.ts';

const ownTables = `
SELECT oid, relname FROM pg_class WHERE relnamespace = to_regnamespace('"SCHEMA"')
  AND relname IN ('ledger', 'blocks', 'handovers', 'transactions', 'outbox')`;

/**
 * Row-level security is harmless only if a permissive policy is `USING (true)` and no restrictive
 * policy applies. The commands are SELECT (r), UPDATE (w) and DELETE (d). A rejected INSERT raises
 * an error.
 */
const findInterference = `
WITH own AS (${ownTables})
SELECT format('Row-level security can hide rows of %s from the role %I (policies: %s). Give the role BYPASSRLS, or a policy with USING (true) and no restrictive policy.',
  oid::regclass, current_user, (SELECT coalesce(string_agg(polname, ', '), 'none') FROM pg_policy WHERE polrelid = own.oid)) AS message
FROM own, unnest('{r,w,d}'::"char"[]) AS command
WHERE (command = 'r' OR $1 AND (relname = 'outbox' OR relname = 'ledger' AND command = 'w'))
  AND row_security_active(oid) AND (
    SELECT bool_or(polpermissive AND is_open) AND bool_and(polpermissive OR is_open)
    FROM pg_policy, LATERAL (SELECT coalesce(pg_get_expr(polqual, polrelid) = 'true', NOT polpermissive) AS is_open) AS rule
    WHERE polrelid = own.oid AND polcmd IN ('*', command)
      AND EXISTS (SELECT FROM unnest(polroles) AS role WHERE role = 0 OR pg_has_role(role, 'USAGE'))
  ) IS NOT TRUE
UNION ALL
SELECT format('Rows cannot be ordered, because a trigger is disabled. Run: ALTER TABLE %s ENABLE ALWAYS TRIGGER %I.', tgrelid::regclass, tgname)
FROM own JOIN pg_trigger ON tgrelid = own.oid WHERE $1 AND tgname = 'assign_position' AND tgenabled NOT IN ('A', 'O')`;

/** Lists the objects that can reject or discard a row, except those that `schema.ts` creates. */
const listAdditions = `
WITH own AS (${ownTables})
SELECT string_agg(format('%s %I on %s', kind, name, relname), ', ' ORDER BY kind, name) AS list FROM own JOIN (
  SELECT 'index' AS kind, relname AS name, indrelid AS owner FROM pg_index JOIN pg_class ON oid = indexrelid WHERE NOT indisprimary
  UNION SELECT 'trigger', tgname, tgrelid FROM pg_trigger WHERE NOT tgisinternal
  UNION SELECT 'rule', rulename, ev_class FROM pg_rewrite
  UNION SELECT 'policy', polname, polrelid FROM pg_policy
  UNION SELECT 'generated column', attname, attrelid FROM pg_attribute WHERE attgenerated <> '' AND NOT attisdropped
) AS object ON owner = own.oid
WHERE name NOT IN ('ledger_has_one_row', 'transactions_id_key', 'outbox_waiting', 'data', 'refuse_insert', 'assign_position', 'defer_position')`;

/** Throws if this role would silently miss rows. The connector retries until the cause is removed. */
export async function requireNoInterference(queries: Queries, access: 'read' | 'write') {
  const [found] = await queries.query(findInterference, [access === 'write']);
  if (found) throw new PostgresError('DATABASE_BLOCKED', String(found.message), UNAVAILABLE);
}

/**
 * Returns a sentence for an error message that lists the objects added to the tables, or an empty
 * string if there are none.
 */
export async function describeAdditions(queries: Queries): Promise<string> {
  const [row] = await queries.query(listAdditions);
  return row?.list ? ` Check these objects, and fix or drop any that cause this: ${row.list}.` : '';
}
