/**
 * The tables, and the constraints that PostgreSQL enforces on them.
 *
 * INSERT rejects any row that the ledger would reject, because an application can handle the error
 * only before its COMMIT. Later releases may add columns but never change one, so existing reports
 * keep working.
 */
import { type Database, type Queries, queryOne } from './database.ts';
import { PostgresError } from './errors.ts';

const SCHEMA_VERSION = 1;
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
  const message = `${JSON.stringify(name)} is not a valid schema name. Use a-z, 0-9 and _, and start with a letter.`;
  throw new PostgresError('BAD_SCHEMA', message);
}

/**
 * The body of `json_of`, which returns NULL if PostgreSQL cannot store the payload as JSON. It also
 * returns NULL for numbers with a four-digit exponent: they are valid and compact, but every SELECT
 * would expand them to thousands of digits. All names are schema-qualified, because a restore runs
 * without a search path.
 */
export const jsonOf = `
DECLARE json text;
BEGIN
  json := pg_catalog.convert_from(payload, 'UTF8');
  IF json ~ '[0-9][eE][+-]?[0-9]{4}'
    AND pg_catalog.regexp_replace(json, '"(\\\\.|[^"\\\\])*"', '', 'g') ~ '[0-9][eE][+-]?[0-9]{4}'
  THEN
    RETURN NULL;
  END IF;
  RETURN json::pg_catalog.jsonb;
EXCEPTION WHEN OTHERS THEN
  RETURN NULL;
END`;

/**
 * An AFTER INSERT trigger. The unique id makes the insert wait for a row that is concurrently
 * moving from `outbox` to `transactions`, and a BEFORE trigger would miss that row. The function
 * runs with the owner's privileges, because applications have only INSERT.
 */
const refuseInsert = `
DECLARE most integer := (SELECT bytes_max FROM "SCHEMA".ledger);
BEGIN
  IF octet_length(NEW.id) + octet_length(NEW.payload) > most THEN
    RAISE EXCEPTION 'the ledger takes at most % bytes of id and payload together', most
      USING ERRCODE = 'check_violation', HINT = 'Insert the hash of the data, and keep the data elsewhere.';
  END IF;
  IF EXISTS (SELECT FROM "SCHEMA".transactions WHERE id = NEW.id) THEN
    RAISE EXCEPTION 'transaction "%" is in the ledger already', NEW.id USING ERRCODE = 'unique_violation';
  END IF;
  RETURN NULL;
END`;

const tables = `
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

CREATE FUNCTION "SCHEMA".json_of(payload bytea) RETURNS jsonb
  LANGUAGE plpgsql IMMUTABLE STRICT AS $function$${jsonOf}$function$;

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
CREATE INDEX outbox_waiting ON "SCHEMA".outbox (seq) WHERE refused IS NULL;
COMMENT ON TABLE "SCHEMA".outbox IS 'Insert id and payload here to send a transaction with your COMMIT. What is ordered leaves; what stays with "refused" never will be.';

CREATE FUNCTION "SCHEMA".refuse_insert() RETURNS trigger
  LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off
  AS $function$${refuseInsert}$function$;
CREATE TRIGGER refuse_insert AFTER INSERT ON "SCHEMA".outbox
  FOR EACH ROW EXECUTE FUNCTION "SCHEMA".refuse_insert();
`;

/**
 * Creates the schema if it does not exist. Throws if it belongs to another ledger or was created by
 * a later release.
 */
export async function openSchema(database: Database, ledger: Ledger): Promise<void> {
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
  await requireLedger(database, ledger);
}

async function createSchema(database: Database, ledger: Ledger, isThere: boolean): Promise<void> {
  const { channel, channelId, bytesMax } = ledger;
  const make = async (queries: Queries): Promise<void> => {
    // The owner of an existing schema may lack the privilege to create schemas.
    if (!isThere) await queries.query('CREATE SCHEMA "SCHEMA"');
    await queries.query(tables);
    const row =
      'INSERT INTO "SCHEMA".ledger (schema_version, channel, channel_id, bytes_max) VALUES ($1, $2, $3, $4)';
    await queries.query(row, [SCHEMA_VERSION, channel, channelId, bytesMax]);
  };
  await database.transaction(make).catch(async (error: unknown) => {
    // If two instances start at the same time, the other one may have created the tables.
    const { made } = await queryOne(database, `SELECT to_regclass('"SCHEMA".ledger') AS made`);
    if (made === null) throw error;
  });
}

async function requireLedger(database: Database, ledger: Ledger): Promise<void> {
  const { schema } = database;
  const found = await queryOne(database, 'SELECT * FROM "SCHEMA".ledger');
  if (Number(found.schema_version) > SCHEMA_VERSION) {
    const message = `The schema ${schema} was created by a later release of Cairn. Use that release.`;
    throw new PostgresError('SCHEMA_TOO_NEW', message);
  }
  if (found.channel_id === ledger.channelId) return;
  const other =
    found.channel === ledger.channel
      ? `${ledger.channel} was recreated, and the schema ${schema} contains the rows of the previous channel (id ${found.channel_id})`
      : `The schema ${schema} contains the rows of the channel ${found.channel}`;
  const advice =
    'Use --schema to give this channel its own schema. Pending rows are not moved, because the previous ledger may already have ordered them.';
  throw new PostgresError('CHANNEL_MISMATCH', `${other}. ${advice}`);
}
