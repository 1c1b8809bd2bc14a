-- The statements with which release 0.5 created its schema. Never edit this file.
CREATE SCHEMA cairn;
CREATE TABLE cairn.ledger (
  schema_version integer NOT NULL,
  channel text NOT NULL,
  channel_id text NOT NULL,
  bytes_max integer NOT NULL,
  checkpoint text,
  lease_holder uuid,
  lease_until timestamptz NOT NULL DEFAULT '-infinity'
);
CREATE UNIQUE INDEX ledger_has_one_row ON cairn.ledger ((true));
CREATE TABLE cairn.blocks (number bigint PRIMARY KEY, header bytea NOT NULL);
CREATE TABLE cairn.handovers (number bigint PRIMARY KEY, proof text NOT NULL);

CREATE FUNCTION cairn.json_of(payload bytea) RETURNS jsonb
  LANGUAGE plpgsql IMMUTABLE STRICT AS $function$
DECLARE json text;
BEGIN
  json := pg_catalog.convert_from(payload, 'UTF8');
  IF json ~ '[0-9][eE][+-]?[0-9]{4}'
    AND pg_catalog.regexp_replace(json, '"(\\.|[^"\\])*"', '', 'g') ~ '[0-9][eE][+-]?[0-9]{4}'
  THEN
    RETURN NULL;
  END IF;
  RETURN json::pg_catalog.jsonb;
EXCEPTION WHEN OTHERS THEN
  RETURN NULL;
END$function$;

CREATE TABLE cairn.transactions (
  block bigint NOT NULL,
  index integer NOT NULL,
  time timestamptz NOT NULL,
  id text COLLATE "C" NOT NULL UNIQUE,
  payload bytea NOT NULL,
  data jsonb GENERATED ALWAYS AS (cairn.json_of(payload)) STORED,
  author bytea,
  author_signature bytea,
  PRIMARY KEY (block, index)
);
COMMENT ON TABLE cairn.transactions IS 'All transactions of the channel, in its order. "data" is the payload, if it is JSON.';

CREATE TABLE cairn.outbox (
  seq bigint GENERATED ALWAYS AS IDENTITY,
  id text COLLATE "C" PRIMARY KEY DEFAULT gen_random_uuid()::text
    CONSTRAINT "an id has 1 to 64 printable ASCII characters, no spaces" CHECK (id ~ '^[!-~]{1,64}$')
    CONSTRAINT "an id does not begin with config-" CHECK (id !~ '^config-'),
  payload text NOT NULL CONSTRAINT "a payload has at least one character" CHECK (payload <> ''),
  created_at timestamptz NOT NULL DEFAULT now(),
  refused text,
  reason text
);
CREATE INDEX outbox_waiting ON cairn.outbox (seq) WHERE refused IS NULL;
COMMENT ON TABLE cairn.outbox IS 'Insert id and payload here to send a transaction with your COMMIT. What is ordered leaves; what stays with "refused" never will be.';

CREATE FUNCTION cairn.refuse_insert() RETURNS trigger
  LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off
  AS $function$
DECLARE most integer := (SELECT bytes_max FROM cairn.ledger);
BEGIN
  IF octet_length(NEW.id) + octet_length(NEW.payload) > most THEN
    RAISE EXCEPTION 'the ledger takes at most % bytes of id and payload together', most
      USING ERRCODE = 'check_violation', HINT = 'Insert the hash of the data, and keep the data elsewhere.';
  END IF;
  IF EXISTS (SELECT FROM cairn.transactions WHERE id = NEW.id) THEN
    RAISE EXCEPTION 'transaction "%" is in the ledger already', NEW.id USING ERRCODE = 'unique_violation';
  END IF;
  RETURN NULL;
END$function$;
CREATE TRIGGER refuse_insert AFTER INSERT ON cairn.outbox
  FOR EACH ROW EXECUTE FUNCTION cairn.refuse_insert();
