/**
 * The tables, and the constraints that PostgreSQL enforces on them.
 *
 * INSERT rejects any row that the ledger would reject, because an application can handle the error
 * only before its COMMIT. Later releases may add columns but never change existing columns, so
 * reports keep working. A new schema is created as version 1 and then upgraded, so that new and
 * existing schemas share one code path.
 */
import { type Database, type Queries, queryOne } from './database.ts';
import { PostgresError } from './errors.ts';
import { requireNoInterference } from './interference.ts';
import { JSON_OF_BODY_SQL } from './json-of.ts';

const SCHEMA_VERSION = 2;
const SERVER_VERSION_MIN = 130_000;

/** The single row of the `ledger` table, which is checked at every start. */
interface Ledger {
  readonly channel: string;
  readonly channelId: string;
  /** The maximum combined size of an id and a payload. */
  readonly bytesMax: number;
}

/**
 * Validates a schema name. This prevents SQL injection, because the name is interpolated into
 * statements.
 */
export function checkSchemaName(name: string): string {
  if (/^[a-z_][a-z0-9_]{0,62}$/.test(name) && !name.startsWith('pg_')) return name;
  const message = `${JSON.stringify(name)} is not a valid schema name. Use up to 63 of the characters a-z, 0-9 and _, and do not start with a digit or with pg_, which PostgreSQL reserves.`;
  throw new PostgresError('BAD_SCHEMA', message);
}

/**
 * The trigger that rejects invalid outbox rows. It runs AFTER INSERT because of a race: if a row
 * with the same id is moving from `outbox` to `transactions`, the unique index makes the insert
 * wait for that move, and a BEFORE trigger would run too early to see the moved row. The function
 * runs with the owner's privileges, because applications have only the INSERT privilege.
 *
 * PostgreSQL silently converts a `bytea` value to its hexadecimal form when it is assigned to a
 * text column. The trigger rejects such a payload, because the ledger would keep that text forever
 * instead of the application's bytes.
 */
const rejectInsert = `
DECLARE most integer := (SELECT bytes_max FROM "SCHEMA".ledger);
BEGIN
  IF octet_length(NEW.id) + octet_length(NEW.payload) > most THEN
    RAISE EXCEPTION 'the ledger takes at most % bytes of id and payload together', most
      USING ERRCODE = 'check_violation', HINT = 'Insert the hash of the data, and keep the data elsewhere.';
  END IF;
  IF starts_with(NEW.payload, chr(92) || 'x') AND substr(NEW.payload, 3) ~ '^([0-9a-f][0-9a-f])*$' THEN
    RAISE EXCEPTION 'the payload of transaction "%" was passed as bytea, but the outbox takes text', NEW.id
      USING ERRCODE = 'check_violation', HINT = 'Pass a string. Encode binary data first, for example as base64.';
  END IF;
  IF EXISTS (SELECT FROM "SCHEMA".transactions WHERE id = NEW.id) THEN
    RAISE EXCEPTION 'transaction "%" is in the ledger already', NEW.id USING ERRCODE = 'unique_violation';
  END IF;
  RETURN NULL;
END`;

/**
 * Numbers a row during COMMIT, while the row's transaction still holds all its locks. A transaction
 * that waits for one of those locks therefore gets a higher position. When called as a
 * statement-level trigger, the function undoes an earlier SET CONSTRAINTS ALL IMMEDIATE. The row is
 * found by `ctid` if possible, because an index scan would make concurrent SERIALIZABLE
 * transactions conflict.
 */
const assignPosition = `
BEGIN
  IF TG_LEVEL = 'STATEMENT' THEN
    SET CONSTRAINTS "SCHEMA".assign_position DEFERRED;
    RETURN NULL;
  END IF;
  UPDATE "SCHEMA".outbox SET position = nextval('"SCHEMA".outbox_position') WHERE ctid = NEW.ctid;
  IF NOT FOUND THEN
    UPDATE "SCHEMA".outbox SET position = nextval('"SCHEMA".outbox_position') WHERE id = NEW.id AND position IS NULL;
  END IF;
  RETURN NULL;
END`;

const TRIGGER_FUNCTION = `RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
  SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off`;

const functions = `
CREATE OR REPLACE FUNCTION "SCHEMA".json_of(payload bytea) RETURNS jsonb
  LANGUAGE plpgsql IMMUTABLE STRICT AS $function$${JSON_OF_BODY_SQL}$function$;
CREATE OR REPLACE FUNCTION "SCHEMA".text_of(payload bytea) RETURNS text LANGUAGE plpgsql IMMUTABLE STRICT AS $function$
BEGIN RETURN pg_catalog.convert_from(payload, 'UTF8'); EXCEPTION WHEN data_exception THEN RETURN NULL; END$function$;
CREATE OR REPLACE FUNCTION "SCHEMA".refuse_insert() ${TRIGGER_FUNCTION} AS $function$${rejectInsert}$function$;
CREATE OR REPLACE FUNCTION "SCHEMA".assign_position() ${TRIGGER_FUNCTION} AS $function$${assignPosition}$function$;`;

const version1 = `
CREATE TABLE "SCHEMA".ledger (
  schema_version integer NOT NULL,
  channel text NOT NULL,
  channel_id text NOT NULL,
  bytes_max integer NOT NULL,
  checkpoint text,
  lease_holder uuid,
  lease_until timestamptz NOT NULL DEFAULT '-infinity'
);
CREATE UNIQUE INDEX ledger_has_one_row ON "SCHEMA".ledger ((true));
CREATE TABLE "SCHEMA".blocks (number bigint PRIMARY KEY, header bytea NOT NULL);
CREATE TABLE "SCHEMA".handovers (number bigint PRIMARY KEY, proof text NOT NULL);

${functions}
CREATE TABLE "SCHEMA".transactions (
  block bigint NOT NULL,
  index integer NOT NULL,
  time timestamptz NOT NULL,
  id text COLLATE "C" NOT NULL UNIQUE,
  payload bytea NOT NULL,
  data jsonb GENERATED ALWAYS AS ("SCHEMA".json_of(payload)) STORED,
  author bytea,
  author_signature bytea,
  PRIMARY KEY (block, index)
);
COMMENT ON TABLE "SCHEMA".transactions IS 'All transactions of the channel, in its order. "data" is the payload, if it is JSON.';

CREATE TABLE "SCHEMA".outbox (
  seq bigint GENERATED ALWAYS AS IDENTITY,
  id text COLLATE "C" PRIMARY KEY DEFAULT gen_random_uuid()::text
    CONSTRAINT "an id has 1 to 64 printable ASCII characters, no spaces" CHECK (id ~ '^[!-~]{1,64}$')
    CONSTRAINT "an id does not begin with config-" CHECK (id !~ '^config-'),
  payload text NOT NULL CONSTRAINT "a payload has at least one character" CHECK (payload <> ''),
  created_at timestamptz NOT NULL DEFAULT now(),
  refused text,
  reason text
);
COMMENT ON TABLE "SCHEMA".outbox IS 'Insert id and payload here to send a transaction with your COMMIT. Ordered rows are deleted. A row with "refused" set will never be ordered.';

CREATE TRIGGER refuse_insert AFTER INSERT ON "SCHEMA".outbox
  FOR EACH ROW EXECUTE FUNCTION "SCHEMA".refuse_insert();
`;

/**
 * ALTER TABLE blocks applications, so those statements run last, wait only briefly for their locks,
 * and take the locks in the same order as an INSERT. Pending rows get negative positions, which
 * keeps them ahead of new rows. PostgreSQL allows updates to a published table only if the table
 * has a replica identity.
 */
const version2 = `${functions}
UPDATE "SCHEMA".transactions SET payload = payload
WHERE (data IS NULL OR octet_length(payload) > 512) AND data IS DISTINCT FROM "SCHEMA".json_of(payload);
SET LOCAL lock_timeout = '500ms';
ALTER TABLE "SCHEMA".outbox ADD COLUMN position bigint;
ALTER TABLE "SCHEMA".ledger REPLICA IDENTITY FULL, ADD COLUMN problem text;
UPDATE "SCHEMA".ledger SET schema_version = 2;
CREATE SEQUENCE "SCHEMA".outbox_position;
UPDATE "SCHEMA".outbox SET position = seq - (SELECT max(seq) + 1 FROM "SCHEMA".outbox);
DROP INDEX IF EXISTS "SCHEMA".outbox_waiting;
CREATE INDEX outbox_waiting ON "SCHEMA".outbox (position) WHERE refused IS NULL AND position IS NOT NULL;
CREATE CONSTRAINT TRIGGER assign_position AFTER INSERT ON "SCHEMA".outbox INITIALLY DEFERRED
  FOR EACH ROW WHEN (NEW.position IS NULL) EXECUTE FUNCTION "SCHEMA".assign_position();
CREATE TRIGGER defer_position BEFORE INSERT ON "SCHEMA".outbox EXECUTE FUNCTION "SCHEMA".assign_position();
ALTER TABLE "SCHEMA".outbox ENABLE ALWAYS TRIGGER assign_position;
DO $$ DECLARE owner text := (SELECT relowner::regrole FROM pg_class WHERE oid = '"SCHEMA".outbox'::regclass);
BEGIN
  EXECUTE 'ALTER SEQUENCE "SCHEMA".outbox_position OWNER TO ' || owner;
  EXECUTE 'ALTER FUNCTION "SCHEMA".assign_position OWNER TO ' || owner;
END$$;
ALTER SEQUENCE "SCHEMA".outbox_position OWNED BY "SCHEMA".outbox.position`;

/**
 * Creates or upgrades the schema. Returns false if an instance of an earlier release is still active,
 * which postpones the upgrade. Throws if the schema belongs to another ledger or to a later release.
 */
export async function openSchema(database: Database, ledger: Ledger): Promise<boolean> {
  const server = await queryOne(
    database,
    `SELECT current_setting('server_version_num')::integer AS version, current_setting('server_version') AS name,
      current_setting('server_encoding') AS encoding, to_regclass($1) IS NOT NULL AS has_tables,
      to_regnamespace($2) IS NOT NULL AS has_schema`,
    [`${database.schema}.ledger`, database.schema],
  );
  if (Number(server.version) < SERVER_VERSION_MIN) {
    const message = `PostgreSQL ${server.name} is not supported. Use version 13 or later.`;
    throw new PostgresError('SERVER_TOO_OLD', message);
  }
  if (server.encoding !== 'UTF8') {
    const message = `The database encoding is ${server.encoding}, but UTF8 is required. Create a database with "CREATE DATABASE ... ENCODING 'UTF8' TEMPLATE template0".`;
    throw new PostgresError('BAD_ENCODING', message);
  }
  if (server.has_tables !== true) await createSchema(database, ledger, server.has_schema === true);
  await requireNoInterference(database, 'write');
  const version = await requireLedger(database, ledger);
  return version === SCHEMA_VERSION || (await database.transaction(upgrade, { isLong: true }));
}

/** The row lock keeps other instances from taking the lease, or upgrading at the same time. */
async function upgrade(queries: Queries): Promise<boolean> {
  const idle = `SELECT FROM "SCHEMA".ledger WHERE schema_version = 1 AND lease_until < clock_timestamp() FOR UPDATE`;
  if ((await queries.query(idle)).length === 0) return false;
  await queries.query(version2);
  return true;
}

async function createSchema(database: Database, ledger: Ledger, isThere: boolean): Promise<void> {
  const { channel, channelId, bytesMax } = ledger;
  const make = async (queries: Queries): Promise<void> => {
    // The owner of an existing schema may not have the privilege to create schemas.
    if (!isThere) await queries.query('CREATE SCHEMA "SCHEMA"');
    await queries.query(version1);
    const row =
      'INSERT INTO "SCHEMA".ledger (schema_version, channel, channel_id, bytes_max) VALUES ($1, $2, $3, $4)';
    await queries.query(row, [1, channel, channelId, bytesMax]);
    await upgrade(queries);
  };
  await database.transaction(make).catch(async (error: unknown) => {
    // If two instances start at the same time, the other one may have created the tables.
    const { made } = await queryOne(database, `SELECT to_regclass('"SCHEMA".ledger') AS made`);
    if (made === null) throw error;
  });
}

/** Returns the schema version. */
async function requireLedger(database: Database, ledger: Ledger): Promise<number> {
  const { schema } = database;
  const found = await queryOne(database, 'SELECT * FROM "SCHEMA".ledger');
  if (Number(found.schema_version) > SCHEMA_VERSION) {
    const message = `The schema ${schema} was created by a later release of Cairn. Use that release.`;
    throw new PostgresError('SCHEMA_TOO_NEW', message);
  }
  if (found.channel_id === ledger.channelId) return Number(found.schema_version);
  const other =
    found.channel === ledger.channel
      ? `${ledger.channel} was recreated, and the schema ${schema} contains the rows of the previous channel (id ${found.channel_id})`
      : `The schema ${schema} contains the rows of the channel ${found.channel}`;
  const advice =
    'Use --schema to give this channel its own schema. Pending rows are not moved, because the previous ledger may already have ordered them.';
  throw new PostgresError('CHANNEL_MISMATCH', `${other}. ${advice}`);
}
